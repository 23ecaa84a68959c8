package document_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

type item struct {
	Name string `json:"name,omitempty"`
	Size uint64 `json:"size,omitempty"`
}

type sample struct {
	Flag    bool            `json:"flag,omitempty"`
	Options item            `json:"options,omitzero"`
	List    []item          `json:"list,omitempty"`
	ByName  map[string]item `json:"by_name,omitempty"`
}

func TestRewriteKeepsUnknownFields(t *testing.T) {
	for name, k := range map[string]struct {
		stored string
		next   sample
		want   string // "" for a refusal
	}{
		"none stored":      {``, sample{Flag: true}, `{"flag":true}`},
		"damaged":          {`{"flag":3,"new":1}`, sample{Flag: true}, `{"flag":true}`},
		"a cleared field":  {`{"flag":true,"new":18446744073709551615}`, sample{}, `{"new":18446744073709551615}`},
		"nested":           {`{"options":{"size":1,"new":[1]}}`, sample{Options: item{Size: 2}}, `{"options":{"new":[1],"size":2}}`},
		"an omitted owner": {`{"options":{"new":1}}`, sample{Flag: true}, `{"flag":true,"options":{"new":1}}`},
		"an emptied owner": {`{"options":{"size":1,"new":1}}`, sample{}, `{"options":{"new":1}}`},
		"a filled owner":   {`{"options":{"new":1}}`, sample{Options: item{Size: 2}}, `{"options":{"new":1,"size":2}}`},
		"a map": {
			`{"by_name":{"a":{"new":1},"b":{"new":2}}}`, sample{ByName: map[string]item{"b": {Size: 1}, "c": {}}},
			`{"by_name":{"b":{"new":2,"size":1},"c":{}}}`,
		},
		"a list with names": {
			`{"list":[{"name":"a","new":1},{"name":"b","new":2}]}`, sample{List: []item{{"b", 1}, {"c", 0}}},
			`{"list":[{"name":"b","new":2,"size":1},{"name":"c"}]}`,
		},
		"a moved element": {
			`{"list":[{"size":1,"new":1}]}`, sample{List: []item{{Size: 2}, {Size: 1}}}, `{"list":[{"size":2},{"new":1,"size":1}]}`,
		},
		"a changed element": {`{"list":[{"size":1,"new":1}]}`, sample{List: []item{{Size: 2}}}, ``},
	} {
		got, err := document.Rewrite([]byte(k.stored), k.next)
		if string(got) != k.want || errors.Is(err, fault.Unsupported) != (k.want == "") {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, k.want)
		}
	}
}

func TestRewriteFileKeepsUnknownFields(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	err := errors.Join(os.WriteFile(path, []byte(`{"new":1}`), 0o600), document.RewriteFile(path, &sample{Flag: true}, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); string(got) != "{\n  \"flag\": true,\n  \"new\": 1\n}\n" {
		t.Errorf("got %s, %v", got, err)
	}
}

// FuzzRewrite checks that a document whose known fields are unchanged still decodes to the same value.
func FuzzRewrite(f *testing.F) {
	f.Add([]byte(`{"flag":true,"new":1,"list":[{"name":"a","new":1},{"new":2}],"by_name":{"a":{"new":null}},"options":{"size":7}}`))
	f.Fuzz(func(t *testing.T, stored []byte) {
		var before, after sample
		if json.Unmarshal(stored, &before) != nil {
			return
		}
		data, err := document.Rewrite(stored, before)
		if err == nil {
			err = json.Unmarshal(data, &after)
		}
		want, _ := json.Marshal(before)                                                 //nolint:errchkjson // it was decoded from JSON
		if got, _ := json.Marshal(after); err != nil || !reflect.DeepEqual(got, want) { //nolint:errchkjson // it was decoded from JSON
			t.Errorf("%s became %s: %v", stored, data, err)
		}
	})
}
