package clustermap

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// decode reads the entries of a config.json, each with its line. Errors have the line and the field, in the file's terms instead of Go's.
func decode(data []byte) ([]entry, error) {
	data = userfile.Text(data)
	lineAt := func(offset int64) int {
		return 1 + bytes.Count(data[:min(max(offset, 0), int64(len(data)))], []byte("\n"))
	}
	var entries []entry
	err := json.Unmarshal(data, &entries)
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		return nil, fault.New(fault.Invalid, "line %d: cluster map is not a JSON list of clusters: %s",
			lineAt(syntax.Offset-1), describeSyntax(data, int(syntax.Offset)))
	}
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		_, field, _ := strings.Cut(wrong.Field, ".") // the path starts with the entry's index
		if field == "" {
			return nil, fault.New(fault.Invalid, `line %d: cluster map is not a JSON list of clusters: expected [{"clusterID": ...}, ...]`,
				lineAt(wrong.Offset))
		}
		return nil, fault.New(fault.Invalid, "line %d: the field %s of the cluster map has a wrong value: expected %s",
			lineAt(wrong.Offset), field, describeType(wrong.Type))
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "cluster map is not a JSON list of clusters: %w", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	_, _ = decoder.Token() // cannot fail: the text is valid JSON
	for i := range entries {
		var raw json.RawMessage
		_ = decoder.Decode(&raw)
		entries[i].line = lineAt(decoder.InputOffset() - int64(len(raw)))
	}
	return entries, nil
}

// describeSyntax describes the JSON syntax error that the decoder found after reading n bytes.
func describeSyntax(data []byte, n int) string {
	if len(bytes.TrimSpace(data)) == 0 {
		return "the file is empty; write [] for no cluster"
	}
	n = min(max(n, 1), len(data))
	switch c := data[n-1]; {
	case (c == ']' || c == '}') && bytes.HasSuffix(bytes.TrimSpace(data[:n-1]), []byte(",")):
		return "remove the comma before the closing bracket"
	case c == '/' || c == '#':
		return "JSON allows no comments"
	case c == '\'':
		return "JSON needs double quotes"
	case n == len(data):
		return "a closing bracket or quote is missing"
	default:
		return "a comma, colon, bracket or double quote is missing or misplaced"
	}
}

func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Slice:
		return `a list, such as ["a", "b"]`
	case reflect.String:
		return "a text in double quotes"
	case reflect.Bool:
		return "true or false, without quotes"
	default:
		return "an object in braces"
	}
}

// Aliases returns the cluster ID that a config.json gives to each of ceph-csi's cluster IDs. Unlike Parse, it accepts incomplete entries.
func Aliases(data []byte) (map[string]string, error) {
	entries, err := decode(data)
	if err != nil {
		return nil, err
	}
	aliases := map[string]string{}
	for _, e := range entries {
		for _, alias := range e.CephCSI.ClusterIDs {
			aliases[alias] = e.ClusterID
		}
	}
	return aliases, nil
}
