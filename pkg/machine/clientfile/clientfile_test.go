package clientfile_test

import (
	"bytes"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
)

const keyStart = "AQAAAAAAAAAAABAA"

// example returns a file of format version 1. Never edit it.
func example(t testing.TB) string {
	t.Helper()
	data, err := os.ReadFile("testdata/version1.json")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestAFileIsReadAsEditorsAndShellsSaveIt(t *testing.T) {
	text := example(t)
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	for _, saved := range []string{text, "\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n"), "\n" + strings.TrimSpace(text), utf16} {
		file, err := clientfile.Parse(strings.NewReader(saved))
		if err != nil || string(file.Encode()) != text {
			t.Errorf("%.20q: %v", saved, err)
		}
	}
}

func TestOtherContentIsNamedAndNoKeyIsQuoted(t *testing.T) {
	text := example(t)
	edit := func(from, to string) string { return strings.Replace(text, from, to, 1) }
	for _, c := range [][2]string{
		{" \n", "empty"},
		{text[:len(text)/2], "incomplete"},
		{`{"kind": "holdfast-keys"}`, "keys export"},
		{"[client.admin]\nkey = " + keyStart, "keyring"},
		{strings.Repeat("[", 1<<20), "not a client file"},
		{edit(`"version": 1`, `"version": 2, "monitors": {}`), "newer Holdfast"},
		{edit("laptop", "../laptop"), "invalid client name"},
		{edit(`"fsid": "`, `"fsid": "urn:uuid:`), "UUID"},
		{edit("3300", `3300\nkeyring = /x`), "monitor 1"},
		{edit("[v2:[fd00::1]", "[v2:[fd00::1%a b]"), "monitor 2"},
		{edit(keyStart, keyStart+"AAAA"), "not a Ceph key"},
		{edit(keyStart, keyStart+`\n`), "white space"},
	} {
		_, err := clientfile.Parse(strings.NewReader(c[0]))
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), c[1]) || strings.Contains(err.Error(), keyStart) {
			t.Errorf("want %q, got: %v", c[1], err)
		}
	}
}

func TestTheClusterMapIsolatesTheClient(t *testing.T) {
	file, err := clientfile.Parse(strings.NewReader(example(t)))
	if err != nil {
		t.Fatal(err)
	}
	config, err := file.ClusterMap()
	list, parseErr := clustermap.Parse(config)
	if err := errors.Join(err, parseErr); err != nil || len(list) != 1 {
		t.Fatalf("%s: %v", config, err)
	}
	if c := list[0]; !c.Isolated || c.RadosNamespace != "client-laptop" || c.SubvolumeGroup != "client-laptop" || c.WhenNamed ||
		!reflect.DeepEqual(c.Monitors, file.Monitors) {
		t.Errorf("%+v", c)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(example(f)))
	f.Add([]byte("\xff\xfe{\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := clientfile.Parse(bytes.NewReader(data))
		if err != nil {
			return
		}
		if text := strings.Join(file.Monitors, "") + file.FSID + string(file.Name); strings.ContainsAny(text, " \r\n#;'\"") {
			t.Errorf("accepted %q", text)
		}
		if again, err := clientfile.Parse(bytes.NewReader(file.Encode())); err != nil || !bytes.Equal(again.Encode(), file.Encode()) {
			t.Errorf("the file cannot be read back: %v", err)
		}
		file.IsLocal()
	})
}
