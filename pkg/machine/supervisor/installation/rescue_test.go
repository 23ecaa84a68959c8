package installation

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

// firstKeyFile is version 1 of the format. Users keep such files for years.
const firstKeyFile = `{"kind":"holdfast-keys","version":1,"fsid":"f","passphrase":"/yAjCg==","osds":{"u":"luks"}}`

func TestKeyFileKeepsEveryByte(t *testing.T) {
	k, err := ParseKeyFile(strings.NewReader(firstKeyFile))
	if err != nil || string(k.Passphrase) != "\xff #\n" || k.OSDs["u"] != "luks" {
		t.Errorf("%+v, %v", k, err)
	}
	for _, bad := range []string{"", "{}", firstKeyFile[:70], strings.Replace(firstKeyFile, `:1,`, `:2,`, 1)} {
		if _, err := ParseKeyFile(strings.NewReader(bad)); err == nil || strings.Contains(err.Error(), "yAj") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func FuzzKeyFile(f *testing.F) {
	f.Add([]byte(firstKeyFile))
	f.Fuzz(func(t *testing.T, data []byte) {
		k, err := ParseKeyFile(bytes.NewReader(data))
		if err != nil {
			return
		}
		written, err := json.Marshal(k)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseKeyFile(bytes.NewReader(written)); err != nil || !bytes.Equal(again.Fingerprints(), k.Fingerprints()) {
			t.Errorf("the keys change when they are written: %v", err)
		}
	})
}
