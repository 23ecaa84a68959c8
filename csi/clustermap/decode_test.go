package clustermap

import (
	"strings"
	"testing"
)

func TestErrorsNameTheLineAndTheField(t *testing.T) {
	const good = "[\n" + `{"clusterID": "a", "monitors": ["m"]},` + "\n"
	for text, want := range map[string]string{
		good + "]":                                          "line 3: cluster map is not a JSON list of clusters: remove the comma",
		good + "// b\n]":                                    "line 3: cluster map is not a JSON list of clusters: JSON allows no comments",
		good + `{"clusterID": "b",` + "\n":                  "line 3: cluster map is not a JSON list of clusters: a closing bracket",
		good + "{\n" + `"monitors": "m"}]`:                  "line 4: the field monitors of the cluster map has a wrong value: expected a list",
		good + `{"cephFS": {"subvolumeGroup": true}}]`:      "line 3: the field cephFS.subvolumeGroup",
		good + `{"clusterID": "b",` + "\n" + `"mons": []}]`: `line 3: cluster map: cluster "b" has no monitors`,
		"": "the file is empty",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
