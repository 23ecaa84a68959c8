package volumecmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func TestSecretsByteOrderMark(t *testing.T) {
	for name, read := range map[string]func(*cobra.Command) (storage.Secret, error){
		"a target's password": func(cmd *cobra.Command) (storage.Secret, error) { return console.ReadSecret(cmd, "password", "-") },
		"a passphrase":        func(cmd *cobra.Command) (storage.Secret, error) { return readNewPassphrase(cmd, "-") },
		"an account's password": func(cmd *cobra.Command) (password storage.Secret, err error) {
			err = console.ReadNewPassword(cmd, func(typed storage.Secret) error { password = typed; return nil })
			return password, err
		},
	} {
		for _, content := range []string{"\ufeffpw", "\xff\xfep\x00w\x00"} {
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetIn(strings.NewReader(content))
			if got, err := read(cmd); err != nil || got.Reveal() != "pw" {
				t.Errorf("%s: %q is read as %q: %v", name, content, got.Reveal(), err)
			}
		}
	}
}
