package sfdisk

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// tabled returns the bytes of a disk that sfdisk has partitioned with the given script.
func tabled(t testing.TB, script string) []byte {
	t.Helper()
	tier.NeedPrograms(t, "sfdisk")
	file := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(file, make([]byte, 8<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sfdisk", "--quiet", file)
	cmd.Stdin = strings.NewReader("label: gpt\nlabel-id: D12BEAA8-E416-3343-9CCF-CF3C9B29B56B\n" + script)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestTheGapEndsWhereTheFirstPartitionBegins(t *testing.T) {
	const entries = 17408 // two sectors and 128 entries of 128 bytes
	for script, to := range map[string]storage.Bytes{
		"first-lba: 2048\n":                                    storage.MiB,
		"first-lba: 2048\nstart=2048, size=2048\n":             storage.MiB,
		"start=4096, size=2048\nstart=2048, size=2048\n":       storage.MiB,
		"first-lba: 34\nstart=34, size=30\nstart=64, size=8\n": 34 * 512,
		"first-lba: 2048\nstart=8192, size=2048, name=사진\n":    4 * storage.MiB,
	} {
		g, err := ReadGap(bytes.NewReader(tabled(t, script)))
		_, name, _ := strings.Cut(strings.TrimSpace(script), "name=")
		if want := (Gap{"d12beaa8-e416-3343-9ccf-cf3c9b29b56b", entries, to, name}); err != nil || g != want {
			t.Errorf("%q: %+v, %v", script, g, err)
		}
	}
}

func TestADamagedTableHasNoGap(t *testing.T) {
	whole := tabled(t, "first-lba: 2048\nstart=2048, size=2048\n")
	for name, at := range map[string]int{"the magic": 512, "the header": 512 + 72, "an entry": 1024 + 32} {
		data := bytes.Clone(whole)
		data[at] ^= 1
		if g, err := ReadGap(bytes.NewReader(data)); !errors.Is(err, fault.NotFound) {
			t.Errorf("%s is damaged: %+v, %v", name, g, err)
		}
	}
	if _, err := ReadGap(bytes.NewReader(make([]byte, 8<<20))); !errors.Is(err, fault.NotFound) {
		t.Error(err)
	}
	if _, err := ReadGap(bytes.NewReader(nil)); err == nil {
		t.Error("a disk that cannot be read has a gap")
	}
}

func FuzzReadGap(f *testing.F) {
	f.Add(tabled(f, "first-lba: 2048\nstart=2048, size=2048\n")[:64<<10])
	f.Fuzz(func(t *testing.T, data []byte) {
		if g, err := ReadGap(bytes.NewReader(data)); err == nil && (g.From <= 0 || g.To < 0 || len(g.GUID) != 36) {
			t.Fatalf("%+v", g)
		}
	})
}
