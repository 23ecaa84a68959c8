package machinecmd

import (
	"errors"
	"os"
	"strconv"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/terminal"
)

func commandOn(t *testing.T, tty *os.File) *cobra.Command {
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetIn(tty)
	cmd.SetOut(tty)
	cmd.SetErr(tty)
	return cmd
}

func TestUpNeedsAClearChoiceOfEncryption(t *testing.T) {
	for typed, want := range map[string]string{"Yes\n": "true", "n\n": "false", "\n": "refused", "maybe\n": "refused", "\x04": "refused"} {
		got := "refused"
		screen, err := terminal.Run(t, typed, func(tty *os.File) error {
			encrypt, err := askForEncryption(commandOn(t, tty))
			if err == nil {
				got = strconv.FormatBool(encrypt)
			}
			return err
		})
		if got != want {
			t.Errorf("%q: %s, %v\n%s", typed, got, err, screen)
		}
	}
}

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
		screen, err := terminal.Run(t, c.typed+"\n", func(tty *os.File) error {
			chosen, err := askForDisks(commandOn(t, tty), c.blank)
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
