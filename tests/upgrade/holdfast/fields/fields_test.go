package fields

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestOnlyAddedFieldsAreNoChange(t *testing.T) {
	const was = `{"name":"a","disks":[{"id":1,"size":2}],"since":3}`
	for is, want := range map[string][]string{
		was: nil,
		`{"name":"a","disks":[{"id":1,"size":2,"class":"ssd"}],"since":4,"new":true}`: nil,
		`{"name":"b","disks":[{"id":1}],"since":3}`: {".disks[0].size is missing; it was 2",
			".name is b; it was a"},
		`{"name":"a","disks":[],"since":3}`: {".disks is []; it was [map[id:1 size:2]]"},
		`[]`: {
			" is []; it was map[disks:[map[id:1 size:2]] name:a since:3]",
		},
	} {
		var before, after any
		if err := json.Unmarshal([]byte(was), &before); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal([]byte(is), &after); err != nil {
			t.Fatal(err)
		}
		if got := changes("", before, after, []string{"since"}); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", is, got, want)
		}
	}
}
