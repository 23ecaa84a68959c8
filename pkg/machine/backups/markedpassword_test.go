package backups

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic/restictest"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestMarkedPasswordGetsPlainKey(t *testing.T) {
	ctx, s := t.Context(), New(Config{Log: slog.New(slog.NewTextHandler(t.Output(), nil))})
	with := func(dir, password string) restic.Repository {
		return restic.Repository{Runner: command.Child{}, Location: dir, Password: storage.NewSecret(password)}
	}
	dir := t.TempDir()
	restictest.Create(t, dir)
	if err := with(dir, restictest.Password).AddKey(ctx, storage.NewSecret("\ufeffhorse")); err != nil {
		t.Fatal(err)
	}
	if _, err := with(dir, "horse").ID(ctx); !errors.Is(err, restic.ErrWrongPassword) {
		t.Fatalf("the plain password, before it has a key: %v", err)
	}
	repo, wrong := with(dir, "horse"), with(dir, "battery")
	if _, err := openWithEitherPassword(ctx, &wrong); !errors.Is(err, restic.ErrWrongPassword) {
		t.Errorf("a wrong password: %v", err)
	}
	if id, err := openWithEitherPassword(ctx, &repo); id == "" || err != nil {
		t.Fatalf("the repository of an earlier version does not open: %v", err)
	}
	s.ensurePlainKey(ctx, "usb", repo)
	s.ensurePlainKey(ctx, "usb", repo)
	for _, password := range []string{"horse", "\ufeffhorse"} {
		if _, err := with(dir, password).ID(ctx); err != nil {
			t.Errorf("%q: %v", password, err)
		}
	}
	if keys, err := os.ReadDir(filepath.Join(dir, "keys")); len(keys) != 3 {
		t.Errorf("want one new key, but there are %d in all: %v", len(keys), err)
	}
}
