// Package fields compares the JSON of two versions. A later version may add fields but must not change existing ones.
package fields

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
)

// Keep compares an old JSON document with a new one, and fails the test for each old field that is missing or has changed. The optional
// trailing arguments name fields to ignore.
func Keep(t testing.TB, what string, was, is []byte, but ...string) {
	t.Helper()
	var before, after any
	if err := json.Unmarshal(was, &before); err != nil {
		t.Fatalf("%s as it was: %v\n%s", what, err, was)
	}
	if err := json.Unmarshal(is, &after); err != nil {
		t.Fatalf("%s as it is: %v\n%s", what, err, is)
	}
	for _, change := range changes("", before, after, but) {
		t.Errorf("%s: %s", what, change)
	}
}

// KeepValue is like Keep, but takes a value that was decoded from the old JSON. Encoding the value again must preserve every field.
func KeepValue(t testing.TB, what string, was []byte, value any) {
	t.Helper()
	is, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	Keep(t, what, was, is)
}

// changes lists the missing and changed fields by JSON path.
func changes(place string, was, is any, but []string) []string {
	switch before := was.(type) {
	case map[string]any:
		after, ok := is.(map[string]any)
		if !ok {
			break
		}
		var list []string
		for _, name := range slices.Sorted(maps.Keys(before)) {
			if slices.Contains(but, name) {
				continue
			}
			now, exists := after[name]
			if !exists {
				list = append(list, fmt.Sprintf("%s.%s is missing; it was %v", place, name, before[name]))
				continue
			}
			if text, _ := now.(string); name == "condition" && text != "" { // human-readable text, which may be reworded
				continue
			}
			list = append(list, changes(place+"."+name, before[name], now, but)...)
		}
		return list
	case []any:
		after, ok := is.([]any)
		if !ok || len(after) != len(before) {
			break
		}
		var list []string
		for i := range before {
			list = append(list, changes(fmt.Sprintf("%s[%d]", place, i), before[i], after[i], but)...)
		}
		return list
	}
	if !reflect.DeepEqual(was, is) {
		return []string{fmt.Sprintf("%s is %v; it was %v", place, is, was)}
	}
	return nil
}
