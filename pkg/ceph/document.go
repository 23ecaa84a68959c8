package ceph

import (
	"encoding/json"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Document is the stored form of a value with a format version.
type Document[T any] struct {
	Format int `json:"format"`
	Value  T   `json:"value"`
}

// DecodeDocument returns fault.Precondition for damaged data, and fault.Unsupported for a format after the newest one that the caller
// knows.
func DecodeDocument[T any](name string, data []byte, newest int) (none T, _ error) {
	var d Document[T]
	err := json.Unmarshal(data, &d) // its text could quote a password
	switch {
	case d.Format > newest:
		return none, fault.New(fault.Unsupported, "a newer Holdfast has written the state of %s: upgrade this machine", name)
	case err != nil || d.Format < 1:
		return none, fault.New(fault.Precondition, "the stored state of %s is damaged", name)
	}
	return d.Value, nil
}
