// Package keyexport reads and writes the file of `holdfast keys export`, and finds the encrypted volumes that a passphrase does not open.
//
// Invariant: writing an export never destroys a secret that the replaced file contained.
//
// It imports no service.
package keyexport

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// File holds the secrets that are not stored on the OSDs' disks. Later versions must be able to read it.
type File struct {
	Kind    string `json:"kind"`
	Version int    `json:"version"`
	FSID    string `json:"fsid"`
	// Passphrases are bytes, because they need not be UTF-8.
	Passphrase    []byte            `json:"passphrase,omitempty"`
	OldPassphrase []byte            `json:"old_passphrase,omitempty"`
	KMS           []byte            `json:"kms,omitempty"`  // csi/kms.json
	OSDs          map[string]string `json:"osds,omitempty"` // LUKS keys by the OSD's UUID
	// SettingsKey opens the copy of the backup targets and other settings on the OSDs. Older versions neither write nor read it.
	SettingsKey string `json:"settings_key,omitempty"`
}

const (
	kind    = "holdfast-keys"
	version = 1
	maxSize = 1 << 20
)

// New returns a cluster's export without any secrets.
func New(fsid string) File {
	return File{Kind: kind, Version: version, FSID: fsid, OSDs: map[string]string{}}
}

// Parse parses an export. Its errors never quote the content.
func Parse(r io.Reader) (f File, err error) {
	data, err := userfile.ReadAll(r, maxSize)
	switch {
	case err != nil:
		return f, fmt.Errorf("read the key export: %w", err)
	case json.Unmarshal(userfile.Text(data), &f) != nil || f.Kind != kind || f.FSID == "":
		return File{}, fault.New(fault.Invalid, "the file is not a complete export from `holdfast keys export`")
	case f.Version > version:
		return File{}, fault.New(fault.Invalid, "the file was written by a newer version of holdfast: use that version")
	}
	return f, nil
}

// Encode returns the file's content.
func (f File) Encode() []byte {
	data, _ := json.MarshalIndent(f, "", "  ") // every field can be encoded
	return append(data, '\n')
}
