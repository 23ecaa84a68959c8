package csiclient

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func secretsFrom(t *testing.T, text string) (map[string]string, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "secrets.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &Client{secrets: map[string]map[string]string{"CreateVolumeSecret": {passphraseKey: "in force"}}}
	return c.Secrets(file)
}

func TestANewPassphraseThatYAMLWouldAlterIsRefused(t *testing.T) {
	for _, typed := range []string{
		"my house is #12", "0123", "0x1f", "1_000", "1.50", "yes", "~", "#x", "&a b", "!a b", "x ", " x", "|\n  x", "a\n  b", "",
	} {
		_, err := secretsFrom(t, "encryptionPassphrase: "+typed+"\n")
		if !errors.Is(err, fault.Invalid) || strings.Contains(err.Error(), "house") {
			t.Errorf("%q: %v", typed, err)
		}
	}
	for text, want := range map[string]string{
		"encryptionPassphrase: a#b: c\r\n": "",
		"encryptionPassphrase: a#b c\r\n":  "a#b c", "\ufeffencryptionPassphrase: 123": "123",
		"encryptionPassphrase: '0123 #4' # new": "0123 #4",
		`{"encryptionPassphrase":"a\"b"}`:       `a"b`, "{encryptionPassphraseOld: 암호, encryptionPassphrase: z}": "z",
		"encryptionPassphrase: in force #1": "in force", "id.encryptionPassphrase: 01": "",
	} {
		if got, err := secretsFrom(t, text); got[passphraseKey] != want || (err != nil) != (want == "") {
			t.Errorf("%q is read as %q, %v", text, got, err)
		}
	}
}

func TestAnOldPassphraseIsReadAsBefore(t *testing.T) {
	got, err := secretsFrom(t, "encryptionPassphrase: new\nencryptionPassphraseOld: my house is #12\n")
	if err != nil || got["encryptionPassphraseOld"] != "my house is" {
		t.Errorf("%q, %v", got, err)
	}
}

func FuzzSecretsFile(f *testing.F) {
	f.Add("my house is #12")
	f.Add("0123")
	f.Fuzz(func(t *testing.T, typed string) {
		got, err := secretsFrom(t, "encryptionPassphrase: "+typed+"\n")
		read := got[passphraseKey]
		if err == nil && read != typed && read != "in force" && !strings.ContainsAny(typed, "'\"\r\n\u0085\u2028\u2029") {
			t.Errorf("%q is read as %q", typed, read)
		}
	})
}
