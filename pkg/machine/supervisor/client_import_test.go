package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestImportedKeysBecomeCurrentAndNoPassphraseIsLost(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Dir(passphrase.Path(dir)), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		given, current, old string
		exported            bool // one export has all stored passphrases
		err                 error
	}{
		{"first", "first", "", true, nil},
		{"second", "second", "first", false, nil},
		{"second", "second", "first", false, nil},
		{"third", "second", "first", false, fault.Precondition},
	} {
		err := importKeys(dir, installation.KeyFile{FSID: "f", Passphrase: []byte(c.given)})
		stored, _ := installation.StoredKeys(dir, "f")
		if !errors.Is(err, c.err) || string(stored.Passphrase) != c.current || string(stored.OldPassphrase) != c.old ||
			stored.IsRecorded(dir) != c.exported {
			t.Errorf("%+v: stored are %q and %q, exported is %t: %v", c, stored.Passphrase, stored.OldPassphrase, stored.IsRecorded(dir), err)
		}
	}
}
