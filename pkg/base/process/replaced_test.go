package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

func TestAProcessIsFoundOnceItsProgramIsReplaced(t *testing.T) {
	sleep, err := exec.LookPath("sleep")
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(sleep)
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "sleep")
	install := func() {
		t.Helper()
		if err := executable.Write(program+".new", data); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(program+".new", program); err != nil {
			t.Fatal(err)
		}
	}
	install()
	cmd := exec.CommandContext(t.Context(), program, "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	if list, err := FindReplaced(program); err != nil || len(list) != 0 {
		t.Errorf("before: %v, %v", list, err)
	}
	install()
	list, err := FindReplaced(program)
	if err != nil || len(list) != 1 || list[0].PID != cmd.Process.Pid || list[0].Role() != "600" {
		t.Errorf("after: %v, %v", list, err)
	}
}

func TestFlagsAreReadInBothForms(t *testing.T) {
	p := Replaced{Args: []string{"/usr/bin/holdfastd", "standalone", "--data-dir", "/a", "--osds=3"}}
	got := []string{p.Role(), p.Flag("--data-dir"), p.Flag("--osds"), p.Flag("--none"), Replaced{}.Role()}
	if want := []string{"standalone", "/a", "3", "", ""}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
