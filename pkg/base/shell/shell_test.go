package shell

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestPlainValuesStayUnquoted(t *testing.T) {
	for value, want := range map[string]string{
		"id-1": "id-1", "WD-1,WD-2": "WD-1,WD-2", "/mnt/a.b": "/mnt/a.b", "wipe WD-1": "'wipe WD-1'", "": "''",
	} {
		if got := Quote(value); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAShellReadsBackTheOriginalValues(t *testing.T) {
	values := []string{
		"<i>x</i>", "it's", "a b", "$HOME", "`id`", "a\nb", "", "*", "~", "#x", "a;b", `\`, `"`, "{a,b}", "윈도우 10", "\xff", "=ls", "!x",
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\0' `+Join(values...))
	cmd.Dir = t.TempDir()
	out, err := cmd.Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, values) {
		t.Errorf("got %q, %v", got, err)
	}
}
