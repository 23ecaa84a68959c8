package volumecmd

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestChangeNamesTheKubernetesSecretAlsoWithoutVolumes(t *testing.T) {
	if message := passphraseChangeText("/d", 0); !strings.Contains(message, "kubectl apply -f /d/csi/kubernetes.yaml # if Kubernetes uses") {
		t.Error(message)
	}
}

// wrappedBy maps each volume to the passphrase that wraps its key.
type wrappedBy map[string]string

func (w wrappedBy) List(context.Context) ([]string, error) { return slices.Sorted(maps.Keys(w)), nil }
func (w wrappedBy) Publish(context.Context) error          { return nil }

func (w wrappedBy) Check(_ context.Context, id string, with passphrase.Pair) error {
	if w[id] != with.Current.Reveal() && w[id] != with.Old.Reveal() {
		return fault.New(fault.Denied, "another passphrase")
	}
	return nil
}

func (w wrappedBy) Rewrap(ctx context.Context, id string, with passphrase.Pair) error {
	err := w.Check(ctx, id, with)
	if err == nil {
		w[id] = with.Current.Reveal()
	}
	return err
}

func TestVolumesOpenAfterARewrapToANewPassphrase(t *testing.T) {
	dir, old, fresh := t.TempDir(), map[string]string{kms.Passphrase: "previous"}, map[string]string{kms.Passphrase: "fresh"}
	volumes := wrappedBy{"rewrapped": "previous", "other": "oldest"}
	if message, err := prepareRewrap(t.Context(), volumes, dir, old, fresh); err != nil || !strings.Contains(message, "csi/secrets.yaml") {
		t.Errorf("without a stored passphrase: %q, %v", message, err)
	}
	path := passphrase.Path(dir)
	if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("previous"), 0o600),
		os.WriteFile(passphrase.OldPath(dir), []byte("oldest"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if message, err := prepareRewrap(t.Context(), volumes, dir, old, old); err != nil || message != "" {
		t.Errorf("with the active passphrase: %q, %v", message, err)
	}
	message, err := prepareRewrap(t.Context(), volumes, dir, old, fresh)
	second, _ := os.ReadFile(passphrase.OldPath(dir))
	if err != nil || string(second) != "fresh" || volumes["other"] != "previous" || !strings.Contains(message, "change-passphrase") {
		t.Fatalf("%q, with the second passphrase %q and the volumes %v: %v", message, second, volumes, err)
	}
	volumes["rewrapped"] = "fresh"
	_, changeErr := passphrase.Change(t.Context(), dir, storage.NewSecret("fresh"), volumes)
	stored, err := passphrase.Read(dir)
	if err := errors.Join(changeErr, err); err != nil || stored.Current.Reveal() != "fresh" ||
		volumes["other"] != "fresh" || volumes["rewrapped"] != "fresh" {
		t.Errorf("%v, %v", volumes, err)
	}
}
