package document

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// merge adds to next the fields that stored has and known lacks. known is the stored document as this program encodes it.
func merge(stored, known, next []byte) ([]byte, error) {
	var trees [3]any
	for i, data := range [][]byte{stored, known, next} {
		decoder := json.NewDecoder(bytes.NewReader(data))
		decoder.UseNumber()
		if err := decoder.Decode(&trees[i]); err != nil {
			return nil, fmt.Errorf("compare with the stored document: %w", err)
		}
	}
	if err := keep(trees[0], trees[1], trees[2]); err != nil {
		return nil, err
	}
	return json.Marshal(trees[2]) //nolint:wrapcheck // it was decoded from JSON
}

// keep changes next in place.
func keep(stored, known, next any) error {
	switch next := next.(type) {
	case map[string]any:
		stored, _ := stored.(map[string]any)
		known, _ := known.(map[string]any)
		return keepFields(stored, known, next)
	case []any:
		stored, _ := stored.([]any)
		if known, _ := known.([]any); len(known) == len(stored) {
			return keepElements(stored, known, next)
		}
	}
	return nil
}

func keepFields(stored, known, next map[string]any) error {
	for name, value := range stored {
		_, isKnown := known[name]
		if now, exists := next[name]; exists {
			if err := keep(value, known[name], now); err != nil {
				return err
			}
		} else if !isKnown {
			next[name] = value
		}
	}
	return nil
}

func keepElements(stored, known, next []any) error {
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
			if err := keep(stored[i], before, next[at]); err != nil {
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
