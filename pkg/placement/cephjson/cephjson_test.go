package cephjson

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

var repairs = map[string]string{
	`{"a":inf,"b":[-inf, nan,-nan],"c":null}`: `{"a":null,"b":[null, null,null],"c":null}`,
	`{"inf":"nan \" inf","b":-1}`:             `{"inf":"nan \" inf","b":-1}`,
	"[info] plain":                            "[info] plain",
	"\x00\x00\x01\x00inf":                     "\x00\x00\x01\x00inf",
}

func TestOnlyBareInfAndNanAreReplaced(t *testing.T) {
	for text, want := range repairs {
		if got := string(Repair([]byte(text))); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestADumpIsFoundAmongOtherOutputOrNamed(t *testing.T) {
	for text, want := range map[string]string{
		"[root@n1 ${PWD}]# ceph\r\n" + `cmd {"a": 1}` + "\n" + `{"epoch": 7, "s": "}", "x": inf}` + "\r\ndumped all {}\r\n": "",
		`report 12 {"version": "18", "osdmap": {"epoch": 7}}`:                                                               "",
		"epoch 7\nflags x\n":       "plain-text output",
		"version 3\nPG_STAT OBJ\n": "-f json",
		`{"epoch": 7, "pools": [{`: "cut off",
		`{"epoch": 7,}`:            "damaged",
		`{"epoch": 7 "a": 1}`:      "damaged",
		`{"epoch": "x"}`:           "field epoch",
		"\x08\x07\x00\x00{\"\xff":  "binary",
		" \n":                      "empty",
		"Error EACCES":             "no JSON",
	} {
		var dump struct {
			Epoch int `json:"epoch"`
		}
		err := Decode([]byte(text), "osd dump", "osdmap", &dump)
		if want == "" && (err != nil || dump.Epoch != 7) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: epoch %d, %v; want %q", text, dump.Epoch, err, want)
		}
	}
}

func FuzzCephJSON(f *testing.F) {
	for text := range repairs {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if out := Repair(data); !bytes.Equal(out, data) && (json.Valid(data) || !json.Valid(out)) {
			t.Errorf("%q becomes %q", data, out)
		}
		_ = Decode(data, "osd dump", "osdmap", new(any))
	})
}
