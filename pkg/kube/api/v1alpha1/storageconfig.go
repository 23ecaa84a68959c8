package v1alpha1

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/json"
)

// UnmarshalJSON also sets IgnoredKeys. The API server accepts any key here, because it is a free map in Rook.
func (c *StorageConfig) UnmarshalJSON(data []byte) error {
	type fields StorageConfig // without this method
	var keys map[string]any
	if err := json.Unmarshal(data, &keys); err != nil {
		return err
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[fields]()) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		delete(keys, name)
	}
	c.IgnoredKeys = strings.Join(slices.Sorted(maps.Keys(keys)), ", ")
	return json.Unmarshal(data, (*fields)(c))
}
