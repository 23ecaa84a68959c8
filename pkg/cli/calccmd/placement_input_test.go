package calccmd

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/holdfast-storage/holdfast/pkg/placement"
)

func exampleDump(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("..", "testdata", "placement", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write([]byte(text))
	w.Close()
	return packed.String()
}

func TestDumpsAreReadInTheFormsThatUsersSave(t *testing.T) {
	dumps := map[string]string{"osdmap": exampleDump(t, "osd.json"), "crush": exampleDump(t, "crush.txt"), "pgs": exampleDump(t, "pg.json")}
	readWith := func(flag, text string) (placement.Cluster, error) { // replaces one dump
		save := func(name string) string {
			path, content := filepath.Join(t.TempDir(), name), dumps[name]
			if name == flag {
				content = text
			}
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			return path
		}
		files := clusterFiles{osdmap: save("osdmap"), crush: save("crush"), pgs: save("pgs")}
		return files.readFiles()
	}
	want, err := readWith("", "")
	if err != nil || len(want.PGs) == 0 || want.OSDs.Existing() == 0 || len(want.Crush.Devices) == 0 {
		t.Fatalf("the example is %+v: %v", want, err)
	}
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(dumps["osdmap"])
	for name, form := range map[string][2]string{
		"inf":         {"osdmap", strings.Replace(dumps["osdmap"], "{", `{"read_balance": {"score": inf, "stable": -nan},`, 1)},
		"UTF-16":      {"osdmap", wide},
		"ceph report": {"osdmap", "report 1\n" + `{"version": "18.2.7", "osdmap": ` + dumps["osdmap"] + "}"},
		"text around": {"pgs", "[root@n1 ~]# ceph pg dump\r\n" + dumps["pgs"] + "\r\ndumped all\r\n"},
		"gzip":        {"pgs", gzipped(dumps["pgs"])},
		"CRLF":        {"crush", strings.ReplaceAll(dumps["crush"], "\n", "\r\n")},
	} {
		if got, err := readWith(form[0], form[1]); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}
