package volumes

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/tests/harness/services"
)

// withKMS returns the cluster with the test's own CSI services, configured with these KMS entries.
func withKMS(t *testing.T, config map[string]any) *bed {
	t.Helper()
	b := newBed(t)
	clusters, err := os.ReadFile(b.Config)
	must(t, err)
	data, err := json.Marshal(config)
	must(t, err)
	dir := t.TempDir()
	b.Config = filepath.Join(dir, "config.json")
	write(t, b.Config, clusters)
	write(t, filepath.Join(dir, "kms.json"), data)
	admin := filepath.Join(dir, "admin.sock")
	s := services.Start(t, b.Cluster, services.Options{Flags: []string{"--admin-socket", admin}, Attach: true})
	files := map[string]string{"admin.sock": admin, "rbd.sock": s.Socket("rbd"), "cephfs.sock": s.Socket("cephfs")}
	for _, name := range []string{"secrets.yaml", "rbd-params.yaml"} {
		files[name] = filepath.Join(b.Dir, "csi", name)
	}
	b.Dir = dir // where `holdfast volume` finds the services
	must(t, os.Mkdir(filepath.Join(dir, "csi"), 0o700))
	for name, at := range files {
		must(t, os.Symlink(at, filepath.Join(dir, "csi", name)))
	}
	return b
}

// TestKeysAreWrappedOutsideOfTheCluster uses a passphrase in a file, and a real Vault. The services log in to Vault either with a token
// from a file or with their service account's token.
func TestKeysAreWrappedOutsideOfTheCluster(t *testing.T) {
	v := startVault(t)
	passphrase := filepath.Join(t.TempDir(), "passphrase")
	write(t, passphrase, []byte("ключ 🔑\n"))
	config := map[string]any{"file": map[string]string{"type": "file", "path": passphrase}, "token": v.byToken, "account": v.byAccount}
	b := withKMS(t, config)
	for _, id := range slices.Sorted(maps.Keys(config)) {
		t.Run(id, func(t *testing.T) {
			created := b.volume(t, "--size", "320MiB", "--parameter", "encrypted=true", "--parameter", "encryptionKMSID="+id)
			write(t, filepath.Join(b.mount(t, created), "kept"), []byte(id))
			b.run(t, "umount", created.ID)
			if id == "file" {
				write(t, passphrase+".old", []byte("ключ 🔑"))
				write(t, passphrase, []byte("another"))
			} else {
				v.do(t, "transit/keys/holdfast/rotate", nil)
			}
			b.run(t, "rewrap", created.ID)
			if id == "file" {
				write(t, passphrase+".old", []byte("none"))
			}
			if data, err := os.ReadFile(filepath.Join(b.mount(t, created), "kept")); string(data) != id {
				t.Errorf("read %q, %v", data, err)
			}
			b.run(t, "umount", created.ID)
		})
	}
	b.refused(t, []string{"does not exist", "account, file, token, secret"}, "create", "none", "--size", "64MiB", "--parameter",
		"encrypted=true", "--parameter", "encryptionKMSID=vault")
}

// TestWhatVaultRefusesIsExplained covers tokens that are no longer valid, keys that Vault can no longer unwrap, and a sealed Vault.
func TestWhatVaultRefusesIsExplained(t *testing.T) {
	v := startVault(t)
	data, err := json.Marshal(map[string]any{
		"vault": v.byAccount, "lost": with(v.byAccount, "key", "lost"), "stranger": with(v.byAccount, "role", "none"),
	})
	must(t, err)
	config, err := kms.Parse(data)
	must(t, err)
	keys := config.Keyring(nil)
	wrapped, err := keys.Wrap(t.Context(), "vault", storage.NewSecret("a volume's key"))
	if err != nil || !strings.HasPrefix(wrapped.Key, "vault:v1:") {
		t.Fatalf("%q, %v", wrapped.Key, err)
	}
	opens := func(what string, want error, message string) {
		t.Helper()
		key, err := keys.Unwrap(t.Context(), wrapped)
		if !errors.Is(err, want) || !strings.Contains(fmt.Sprint(err), message) || err == nil && key.Reveal() != "a volume's key" {
			t.Errorf("%s: %v, want %v and %q", what, err, want, message)
		}
	}
	opens("as it is", nil, "")
	v.do(t, "sys/leases/revoke-prefix/auth/jwt/login", nil)
	opens("after a new login, since the token was revoked", nil, "")
	v.do(t, "transit/keys/holdfast/rotate", nil)
	v.do(t, "transit/keys/holdfast/config", map[string]any{"min_decryption_version": 2})
	opens("wrapped by a version that is not to be used", fault.Denied, "min_decryption_version")
	v.do(t, "transit/keys/holdfast/config", map[string]any{"min_decryption_version": 1})
	opens("with the version given back", nil, "")
	if _, err := keys.Wrap(t.Context(), "lost", storage.NewSecret("k")); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "transit/encrypt/lost") {
		t.Errorf("a key that the policy does not name: %v", err)
	}
	if _, err := keys.Unwrap(t.Context(), kms.Wrapped{KMS: "stranger", Key: wrapped.Key}); !errors.Is(err, fault.Precondition) ||
		errors.Is(err, fault.Denied) {
		t.Errorf("a role that there is not: %v", err) // an unknown role must not be reported as a lost key
	}
	v.do(t, "sys/seal", nil)
	opens("sealed", fault.Unavailable, "sealed")
	v.stop()
	opens("not there", fault.Unavailable, "request to Vault")
}

// with returns a copy of the entry with one field changed.
func with(entry map[string]string, field, value string) map[string]string {
	entry = maps.Clone(entry)
	entry[field] = value
	return entry
}
