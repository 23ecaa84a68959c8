package rescue

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue/rookstore"
)

// RookStore is the store of a monitor during a take-over from Rook.
type RookStore struct {
	Ref config.Ref
	// RookDir has the store as its subdirectory data. Dir is Holdfast's directory of the cluster.
	RookDir, Dir string
	Owner        int // the user and the group of Holdfast's copy
}

// Run runs the command check, take or return. Each can be interrupted and repeated.
func (s RookStore) Run(verb string) error {
	m := rookstore.Monitor{Ref: s.Ref, Rook: s.RookDir, Holdfast: config.Paths{Dir: s.Dir}}
	switch verb {
	case "check":
		return m.Check()
	case "take":
		return m.Take(s.Owner, s.Owner)
	case "return":
		if err := m.Return(); err != nil {
			return err
		}
		return s.removeKeys()
	}
	return fault.New(fault.Invalid, "%q is not check, take or return", verb)
}

// removeKeys keeps the directory, because another monitor's pod may mount it.
func (s RookStore) removeKeys() (err error) {
	for _, name := range Parts() {
		if failed := os.Remove(filepath.Join(s.Dir, IdentityDir, name)); !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}
