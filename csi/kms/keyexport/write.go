package keyexport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
)

// Previous is the file that an export is about to replace.
type Previous struct {
	File           // zero unless the content is an export that this version can read
	content []byte // nil if the file does not exist
}

// ReadPrevious reads the file at path, which need not exist or be an export.
func ReadPrevious(path string) (p Previous, err error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err == nil {
		defer file.Close()
		p.content, err = io.ReadAll(io.LimitReader(file, maxSize))
	}
	if err != nil {
		return p, fmt.Errorf("check which keys the existing file contains: %w", err)
	}
	p.File, _ = Parse(bytes.NewReader(p.content)) // hasMoreThan handles any other content
	return p, nil
}

// HasOtherPassphrase reports whether the previous export has a passphrase that f lacks.
func (p Previous) HasOtherPassphrase(f File) bool {
	lacks := func(secret []byte) bool {
		return len(secret) > 0 && !bytes.Equal(secret, f.Passphrase) && !bytes.Equal(secret, f.OldPassphrase)
	}
	return lacks(p.Passphrase) || lacks(p.OldPassphrase)
}

// hasMoreThan reports whether the previous file may have a secret that f lacks. That includes a damaged export and one of a newer version.
func (p Previous) hasMoreThan(f File) bool {
	if p.FSID == "" {
		return bytes.Contains(p.content, []byte(`"`+kind+`"`))
	}
	for uuid, key := range p.OSDs {
		if f.OSDs[uuid] != key {
			return true
		}
	}
	return p.FSID != f.FSID || p.HasOtherPassphrase(f) || len(p.KMS) > 0 && !bytes.Equal(p.KMS, f.KMS) ||
		p.SettingsKey != "" && p.SettingsKey != f.SettingsKey
}

// Replace writes f to path, in place of the previous file. The keys of OSDs that only the previous export has are carried over, because
// the disks may still exist. If any other secret would be lost, Replace first saves the previous file, and returns the path of that copy.
func (p Previous) Replace(path string, f File) (saved string, err error) {
	if p.FSID == f.FSID && len(p.OSDs) > 0 {
		all := maps.Clone(p.OSDs)
		maps.Copy(all, f.OSDs)
		f.OSDs = all
	}
	if p.hasMoreThan(f) {
		if saved, err = p.save(path); err != nil {
			return "", fmt.Errorf("save the keys that only %s contains: %w", path, err)
		}
	}
	return saved, durable.WriteFile(path, f.Encode(), 0o600)
}

// save copies the previous file to the first unused name PATH.N, unless an interrupted export has already done that.
func (p Previous) save(path string) (string, error) {
	for n := 1; ; n++ {
		name := path + "." + strconv.Itoa(n)
		info, err := os.Lstat(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return name, durable.WriteFile(name, p.content, 0o600)
		case err != nil:
			return "", err
		case info.Mode().IsRegular() && info.Size() == int64(len(p.content)):
			if content, _ := os.ReadFile(name); bytes.Equal(content, p.content) {
				return name, nil
			}
		}
	}
}
