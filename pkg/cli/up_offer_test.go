//go:build linux

package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestUpCreatesNothingOnATerminalWithoutAnAnswer(t *testing.T) {
	dir := t.TempDir()
	screen, err := runOnTerminal(t, "up --data-dir "+dir, "\n", nil)
	if files, _ := os.ReadDir(dir); len(files) > 0 || !strings.Contains(fmt.Sprint(err), "no cluster was created") {
		t.Errorf("%v, %v\n%s", files, err, screen)
	}
}
