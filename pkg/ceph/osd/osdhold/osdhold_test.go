package osdhold

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDamagedMarkStillKeepsTheOSDStopped(t *testing.T) {
	dir, want := filepath.Join(t.TempDir(), "osd.1"), Hold{State: Diverged, Detail: "why"}
	if _, held := Read(dir); held {
		t.Error("an OSD without a directory is held")
	}
	if err := Set(dir, want); err != nil {
		t.Fatal(err)
	}
	if got, held := Read(dir); !held || got != want {
		t.Errorf("read %+v, %v", got, held)
	}
	for _, text := range []string{"", "{", "{}", "null", `{"state": 1}`} {
		if err := os.WriteFile(file(dir), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, held := Read(dir); !held || got.State != Unverified {
			t.Errorf("%q: read %+v, %v", text, got, held)
		}
	}
	if err := Clear(dir); err != nil {
		t.Fatal(err)
	}
	if _, held := Read(dir); held {
		t.Error("the OSD is held after Clear")
	}
}
