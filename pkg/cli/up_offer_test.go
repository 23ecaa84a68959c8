//go:build linux

package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestUpOffersBlankDisks(t *testing.T) {
	three := []storage.Disk{{ID: "A"}, {ID: "B"}, {ID: "C"}}
	for _, c := range []struct {
		blank       []storage.Disk
		typed, want string
	}{
		{three, "all", "ABC"}, {three, "3, 1", "CA"}, {three, "Trial", ""}, {nil, "y", ""},
		{three, "", "refused"}, {three, "y", "refused"}, {three, "1 1", "refused"}, {three, "4", "refused"}, {nil, "", "refused"},
	} {
		got := ""
		screen, err := onTerminal(t, c.typed+"\n", nil, func(cmd *cobra.Command) error {
			chosen, err := askForDisks(cmd, c.blank)
			for _, d := range chosen {
				got += string(d.ID)
			}
			return err
		})
		if errors.Is(err, fault.Precondition) {
			got += "refused"
		}
		if got != c.want {
			t.Errorf("%d disks, %q: %q, %v\n%s", len(c.blank), c.typed, got, err, screen)
		}
	}
}

func TestUpCreatesNothingOnATerminalWithoutAnAnswer(t *testing.T) {
	dir := t.TempDir()
	screen, err := runOnTerminal(t, "up --data-dir "+dir, "\n", nil)
	if files, _ := os.ReadDir(dir); len(files) > 0 || !strings.Contains(fmt.Sprint(err), "no cluster was created") {
		t.Errorf("%v, %v\n%s", files, err, screen)
	}
}
