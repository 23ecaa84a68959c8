package kms

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAByteOrderMarkIsNotPartOfAConfigOrAPassphrase(t *testing.T) {
	const mark, utf16 = userfile.ByteOrderMark, "\xff\xfep\x00w\x00\r\x00\n\x00"
	config, secret := filepath.Join(t.TempDir(), "kms.json"), filepath.Join(t.TempDir(), "passphrase")
	write(t, config, mark+`{"own": {"type": "file", "path": "`+secret+`"}}`)
	keys := Load(config).Keyring(nil)
	with := func(passphrase string) Keyring { return Config{}.Keyring(map[string]string{Passphrase: passphrase}) }
	for _, c := range []struct{ file, wrappedWith string }{{mark + "pw\r\n", mark + "pw"}, {"pw\n", mark + "pw"}, {utf16, utf16}} {
		write(t, secret, c.file)
		if _, err := with("pw").Unwrap(t.Context(), Wrapped{Default, wrap(t, keys, "own").Key}); err != nil {
			t.Errorf("%q: a new key is not wrapped with the plain passphrase: %v", c.file, err)
		}
		if _, err := keys.Unwrap(t.Context(), Wrapped{"own", wrap(t, with(c.wrappedWith), "").Key}); err != nil {
			t.Errorf("%q: a key that was wrapped with the mark: %v", c.file, err)
		}
	}
}

func TestACorrectedConfigAppliesWithoutARestart(t *testing.T) {
	path, secret := filepath.Join(t.TempDir(), "kms.json"), filepath.Join(t.TempDir(), "passphrase")
	write(t, secret, "pw")
	write(t, path, `{"own": `)
	config := Load(path)
	_, err := config.Keyring(nil).Unwrap(t.Context(), Wrapped{KMS: "own"})
	if !errors.Is(config.Err(), fault.Invalid) || err == nil || !strings.Contains(err.Error(), "until kms.json is corrected") {
		t.Errorf("the config: %v; its use: %v", config.Err(), err)
	}
	write(t, path, `{"own": {"type": "file", "path": "`+secret+`"}}`)
	wrap(t, config.Keyring(nil), "own")
}

func TestValidateNeedsNoFiles(t *testing.T) {
	const vault = `"v": {"type": "vault", "address": "https://vault.example.org", "key": "k", "role": "r", "caFile": "/missing/ca.pem"}`
	for text, isValid := range map[string]bool{"{" + vault + "}": true, "{" + vault + `, "f": {"type": "file"}}`: false, "{": false} {
		if err := Validate([]byte(text)); (err == nil) != isValid {
			t.Errorf("%s: %v", text, err)
		}
	}
}
