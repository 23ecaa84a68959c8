package cli

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// rawImage creates a raw disk with a little data.
func rawImage(t *testing.T, folder string) string {
	t.Helper()
	path := filepath.Join(folder, "disk.img")
	data := make([]byte, 8<<20)
	copy(data[3<<20:], "something")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestImagesForScripts(t *testing.T) {
	folder := t.TempDir()
	source := rawImage(t, folder)
	created := filepath.Join(folder, "made.vdi")
	out, err := runLine(t, "image convert "+source+" "+created+" --size 16MiB -o json")
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		Format string `json:"format"`
		Size   int64  `json:"size_bytes"`
		Bytes  int64  `json:"file_bytes"`
		DryRun bool   `json:"dry_run"`
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil || report.Format != "vdi" || report.Size != 16<<20 || report.Bytes == 0 ||
		report.DryRun {
		t.Errorf("%+v, %v\n%s", report, err, out)
	}
	if _, err := runLine(t, "image grow "+created+" --size 1GiB"); err != nil {
		t.Fatal(err)
	}
	out, err = runLine(t, "image info "+created+" -o json")
	var info struct {
		Subformat string   `json:"subformat"`
		Size      int64    `json:"size_bytes"`
		Parents   []string `json:"parents"`
	}
	if jsonErr := json.Unmarshal([]byte(out), &info); err != nil || jsonErr != nil || info.Size != 1<<30 || info.Subformat != "dynamic" ||
		info.Parents == nil {
		t.Errorf("%+v, %v, %v", info, err, jsonErr)
	}
	out, err = runLine(t, "image map "+created)
	if err != nil || !strings.Contains(out, "3145728  1048576     data  1 MiB") {
		t.Errorf("%v\n%s", err, out)
	}
	var spans []struct {
		Offset, Length int64
		Kind           string
	}
	out, err = runLine(t, "image map "+created+" -o json")
	if jsonErr := json.Unmarshal([]byte(out), &spans); err != nil || jsonErr != nil || len(spans) != 3 || spans[1].Offset != 3<<20 ||
		spans[1].Kind != "data" {
		t.Errorf("%v, %v\n%s", err, jsonErr, out)
	}
	if out, err = runLine(t, "image map "+created+" -o yaml"); err != nil || strings.Count(out, "- kind:") != 3 {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err = runLine(t, "image map "+created+" -o no"); err == nil {
		t.Error("an output format that is none")
	}
	if out, err = runLine(t, "image check "+created); err != nil || !strings.Contains(out, "nothing wrong") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestImagesThatAreRefused(t *testing.T) {
	folder := t.TempDir()
	source := rawImage(t, folder)
	existing := filepath.Join(folder, "there.vdi")
	if err := os.WriteFile(existing, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, report := range map[string]string{
		"image convert " + source + " " + existing:                                             "--token",
		"image convert " + source + " " + source:                                               "choose another name",
		"image convert " + source + " " + folder + "/x":                                        "--format",
		"image convert " + source + " " + folder + "/x.vdi --size 1MiB":                        "smaller",
		"image convert " + source + " " + folder + "/x.vdi --size 1MiBi":                       "--size",
		"image convert " + source + " " + folder + "/x.vmdk --subformat thin":                  "streamOptimized",
		"image convert " + source + " " + folder + "/x.vdi --grow-fs":                          "--grow-partition",
		"image convert " + source + " " + folder + "/x.vdi --grow-partition last --size 16MiB": "no partition table",
		"image convert " + source + " " + folder + "/x.vdi --from vmdk":                        "signature",
		"image grow " + existing + " --size 1GiB":                                              "not a raw disk",
		"image info " + folder + "/none":                                                       "no such file",
	} {
		if _, err := runLine(t, line); err == nil || !strings.Contains(err.Error(), report) {
			t.Errorf("%s: %v", line, err)
		}
	}
	if data, err := os.ReadFile(existing); err != nil || string(data) != "precious" {
		t.Errorf("%q, %v", data, err)
	}
	left, err := filepath.Glob(filepath.Join(folder, "*"))
	if err != nil || len(left) != 2 {
		t.Errorf("left: %v", left)
	}
}

func TestFileIsReplacedByItsToken(t *testing.T) {
	folder := t.TempDir()
	line := "image convert " + rawImage(t, folder) + " " + filepath.Join(folder, "there.vdi")
	existing := filepath.Join(folder, "there.vdi")
	if err := os.WriteFile(existing, []byte("precious"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := runLine(t, line+" --token 012345678901"); !errors.Is(err, fault.Denied) {
		t.Errorf("another file's token: %v", err)
	}
	_, err := runLine(t, line)
	if !errors.Is(err, fault.Exists) {
		t.Fatal(err)
	}
	token := regexp.MustCompile(`--token (\w+)`).FindStringSubmatch(err.Error())
	if token == nil {
		t.Fatalf("no token: %v", err)
	}
	if _, err := runLine(t, line+" --token "+token[1]); err != nil {
		t.Error(err)
	}
	if out, err := runLine(t, "image info "+existing); err != nil || !strings.Contains(out, "vdi") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestFormatThatContradictsTheNameIsReported(t *testing.T) {
	folder := t.TempDir()
	source := rawImage(t, folder)
	for name, want := range map[string]bool{"a.vdi": true, "a.qcow2": false, "a.img": false, "a": false} {
		out, err := runLine(t, "image convert "+source+" "+filepath.Join(folder, name)+" --format qcow2 -o json")
		if err != nil || strings.Contains(out, "its name suggests") != want {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
