package keyexport

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func export(fsid, current, old string, osds ...string) File {
	f := New(fsid)
	f.Passphrase, f.OldPassphrase = []byte(current), []byte(old)
	for _, uuid := range osds {
		f.OSDs[uuid] = "key of " + uuid
	}
	return f
}

func replace(t *testing.T, path string, f File) (saved string) {
	t.Helper()
	previous, err := ReadPrevious(path)
	if err == nil {
		saved, err = previous.Replace(path, f)
	}
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

func TestAnExportNeverDestroysASecret(t *testing.T) {
	current := export("a", "two", "one", "osd-1")
	withKMS, rekeyed := export("a", "two", ""), export("a", "two", "")
	withKMS.KMS, rekeyed.OSDs["osd-1"] = []byte(`{"vault":{}}`), "another key"
	for name, test := range map[string]struct {
		previous []byte
		saved    bool
		want     File
	}{
		"no export":                 {[]byte("notes"), false, current},
		"the same keys":             {current.Encode(), false, current},
		"the previous passphrase":   {export("a", "one", "").Encode(), false, current},
		"the key of another OSD":    {export("a", "two", "", "osd-0").Encode(), false, export("a", "two", "one", "osd-0", "osd-1")},
		"another key of the OSD":    {rekeyed.Encode(), true, current},
		"another passphrase":        {export("a", "zero", "").Encode(), true, current},
		"another old passphrase":    {export("a", "one", "zero").Encode(), true, current},
		"another KMS":               {withKMS.Encode(), true, current},
		"another cluster":           {export("b", "two", "", "osd-9").Encode(), true, current},
		"a truncated export":        {current.Encode()[:100], true, current},
		"an export of a new format": {[]byte(`{"kind":"holdfast-keys","version":2,"fsid":"a"}`), true, current},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "keys")
			if err := os.WriteFile(path, test.previous, 0o600); err != nil {
				t.Fatal(err)
			}
			saved := replace(t, path, current)
			if got, _ := os.ReadFile(path); !bytes.Equal(got, test.want.Encode()) {
				t.Errorf("the export is %s", got)
			}
			copied, _ := os.ReadFile(saved)
			info, _ := os.Stat(saved)
			if (saved != "") != test.saved || test.saved && (!bytes.Equal(copied, test.previous) || info.Mode() != 0o600) {
				t.Errorf("saved as %q: %s", saved, copied)
			}
		})
	}
}

func TestASavedExportIsNotOverwrittenOrRepeated(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	var saved []string
	for _, passphrase := range []string{"one", "two", "one", "three"} {
		saved = append(saved, replace(t, path, export("a", passphrase, "")))
	}
	if diff := cmp.Diff([]string{"", path + ".1", path + ".2", path + ".1"}, saved); diff != "" {
		t.Error(diff)
	}
}

// wrapped is a fake of the CSI services. Each volume's ID is the passphrase that opens it, or names an error.
type wrapped []volumeapi.Record

func (w wrapped) Records(context.Context) (volumeapi.Inventory, error) {
	return volumeapi.Inventory{Records: w}, nil
}

func (wrapped) CheckKey(_ context.Context, r volumeapi.RewrapRequest) error {
	switch r.ID {
	case r.Secrets[kms.Passphrase], r.Secrets[kms.OldPassphrase]:
		return nil
	case "deleted":
		return fault.NotFound
	case "unknown KMS":
		return fault.Invalid
	case "unreachable":
		return fault.Unavailable
	}
	return fault.Denied
}

func TestVolumesThatAnExportDoesNotOpenAreFound(t *testing.T) {
	volume := func(id, by string) volumeapi.Record { return volumeapi.Record{ID: id, Encryption: by, State: "ready"} }
	first, own, vault := volume("first", kms.Default), volume("its own", kms.Default), volume("unknown KMS", "vault")
	volumes := wrapped{volume("plain", ""), first, volume("new", kms.Default), own, volume("deleted", kms.Default), vault, volume("x", "file")}
	c := Checker{Volumes: volumes, Secrets: map[string]string{}}
	all, err := c.Encrypted(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	locked, err := c.Locked(t.Context(), all, export("a", "new", ""))
	if diff := cmp.Diff([]volumeapi.Record{first, own, vault}, locked); err != nil || diff != "" {
		t.Error(err, diff)
	}
	broken := append(wrapped{volume("unreachable", kms.Default)}, volumes...)
	c.Volumes = broken
	if needed, err := c.FindOnlyOpenedBy(t.Context(), export("a", "other", "first"), export("a", "new", "")); !cmp.Equal(needed, &first) {
		t.Errorf("the previous export is needed by %+v, %v", needed, err)
	}
	if needed, err := c.FindOnlyOpenedBy(t.Context(), export("a", "other", ""), export("a", "new", "")); needed != nil || err == nil {
		t.Errorf("an export that opens no volume that can be checked: %+v, %v", needed, err)
	}
	locked, err = c.Locked(t.Context(), wrapped{broken[0], first}, export("a", "new", ""))
	if !errors.Is(err, fault.Unavailable) || len(locked) != 1 {
		t.Errorf("with a volume that cannot be checked: %+v, %v", locked, err)
	}
}
