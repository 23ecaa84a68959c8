package document

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// merger adds unknown fields to a document in place.
type merger struct {
	// keepsMeaning reports whether this program still reads the same value from the document.
	keepsMeaning func() bool
}

// merge adds to next the fields of stored that reduce drops. reduce returns a document as this program would write it.
func merge(stored, next []byte, reduce func([]byte) ([]byte, error)) ([]byte, error) {
	known, err := reduce(stored)
	if err != nil {
		return nil, err
	}
	var trees [3]any
	for i, data := range [][]byte{stored, known, next} {
		decoder := json.NewDecoder(bytes.NewReader(data))
		decoder.UseNumber()
		if err := decoder.Decode(&trees[i]); err != nil {
			return nil, fmt.Errorf("compare with the stored document: %w", err)
		}
	}
	m := merger{func() bool {
		data, _ := json.Marshal(trees[2]) //nolint:errchkjson // it was decoded from JSON
		now, err := reduce(data)
		return err == nil && bytes.Equal(now, next)
	}}
	if err := m.keep(trees[0], trees[1], trees[2]); err != nil {
		return nil, err
	}
	return json.Marshal(trees[2]) //nolint:wrapcheck // it was decoded from JSON
}

func (m merger) keep(stored, known, next any) error {
	switch next := next.(type) {
	case map[string]any:
		stored, _ := stored.(map[string]any)
		known, _ := known.(map[string]any)
		return m.keepFields(stored, known, next)
	case []any:
		stored, _ := stored.([]any)
		if known, _ := known.([]any); len(known) == len(stored) {
			return m.keepElements(stored, known, next)
		}
	}
	return nil
}

func (m merger) keepFields(stored, known, next map[string]any) error {
	for name, value := range stored {
		before, isKnown := known[name]
		now, exists := next[name]
		var err error
		switch {
		case exists:
			err = m.keep(value, before, now)
		case !isKnown:
			next[name] = value
		case !reflect.DeepEqual(value, before):
			err = m.keepOmitted(value, before, next, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// keepOmitted keeps the unknown fields of an object that is only omitted because its known fields are empty. A deleted one stays deleted.
func (m merger) keepOmitted(stored, known any, parent map[string]any, name string) (err error) {
	rest := map[string]any{}
	parent[name] = rest
	if m.keepsMeaning() {
		err = m.keep(stored, known, rest)
	}
	if len(rest) == 0 {
		delete(parent, name)
	}
	return err
}

func (m merger) keepElements(stored, known, next []any) error {
	for i, before := range known {
		if reflect.DeepEqual(stored[i], before) {
			continue
		}
		identity, isNamed := identityOf(before)
		at := slices.IndexFunc(next, func(now any) bool {
			other, _ := identityOf(now)
			return reflect.DeepEqual(identity, other)
		})
		switch {
		case at >= 0:
			if err := m.keep(stored[i], before, next[at]); err != nil {
				return err
			}
		case !isNamed && len(next) > 0:
			return fault.New(fault.Unsupported, "a newer Holdfast has stored fields that this change could lose: upgrade Holdfast here")
		}
	}
	return nil
}

// identityOf returns the fields that identify an element of a list. An element without such fields is identified by its whole content.
func identityOf(element any) (identity any, isNamed bool) {
	object, _ := element.(map[string]any)
	fields := []any{object["name"], object["id"], object["uuid"], object["hash"]}
	if slices.ContainsFunc(fields, func(value any) bool { return value != nil }) {
		return fields, true
	}
	return element, false
}
