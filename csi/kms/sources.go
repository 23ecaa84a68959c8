package kms

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// These are the keys under which a call's secrets store passphrases. Passphrase is the same key that ceph-csi uses. OldPassphrase is tried
// second, so that the passphrase can be changed.
const (
	Passphrase    = "encryptionPassphrase"
	OldPassphrase = "encryptionPassphraseOld"
)

// importAdvice explains how a cluster without Kubernetes gets back its passphrase and its kms.json.
const importAdvice = "If you have an earlier key export, run `holdfast down` and `holdfast rescue --keys FILE` on the cluster's machine, " +
	"or `holdfast client import --keys` on a client machine"

// secrets holds a call's secrets, which contain the passphrase and optionally the previous passphrase.
type secrets map[string]string

func (s secrets) backends() ([]Backend, error) {
	if s[Passphrase] == "" {
		return nil, fault.New(fault.Denied,
			"the request's secrets do not contain %q, which encrypted volumes need "+
				"(StorageClass: provisioner-secret, and a node-stage-secret such as holdfast-csi-rbd-node-encrypted)",
			Passphrase)
	}
	return passphrases(s[Passphrase], s[OldPassphrase]), nil
}

func (secrets) lookFor() string {
	return fmt.Sprintf("The volume's key was wrapped with a different passphrase. %s. On Kubernetes, find that passphrase in backups of "+
		"the Secret and add it as %q, or restore the old value", importAdvice, OldPassphrase)
}

// file is a KMS that reads the passphrase from a file. An optional second file, named with oldSuffix, contains the previous passphrase.
type file struct{ path string }

const oldSuffix = ".old"

func parseFile(entry []byte) (source, error) {
	var e struct{ Type, Path string }
	if err := decode(entry, &e); err != nil {
		return nil, err
	}
	if e.Path == "" {
		return nil, fault.New(fault.Invalid, "the entry in kms.json has no path")
	}
	return file{e.Path}, nil
}

// backends also tries each passphrase with a byte order mark, which earlier versions took for a part of it. The user may have saved the
// file without the mark since.
func (f file) backends() ([]Backend, error) {
	value, stored, err := readSecretAsStored(f.path)
	if err != nil {
		return nil, err
	}
	values := []string{value, userfile.ByteOrderMark + value, stored}
	if old, stored, err := readSecretAsStored(f.path + oldSuffix); err == nil {
		values = slices.Insert(append(values, userfile.ByteOrderMark+old, stored), 1, old)
	}
	return passphrases(values...), nil
}

func (f file) lookFor() string {
	return fmt.Sprintf("The volume's key was wrapped with a different passphrase: find that passphrase in backups of %s and put it into %s, "+
		"or restore the old value", f.path, f.path+oldSuffix)
}

// readSecret returns a file's text without trailing line breaks. An empty file is an error.
func readSecret(path string) (string, error) {
	value, _, err := readSecretAsStored(path)
	return value, err
}

// readSecretAsStored is like readSecret, and also returns the undecoded bytes without trailing line breaks.
func readSecretAsStored(path string) (value, stored string, err error) {
	data, err := userfile.Read(path, userfile.TextLimit)
	if err != nil {
		return "", "", fault.As(fault.Unavailable, fmt.Errorf("read a secret of the KMS: %w", err))
	}
	if value = userfile.Secret(data).Reveal(); value == "" {
		return "", "", fault.New(fault.Precondition, "a KMS secret is empty: %s", path)
	}
	return value, strings.TrimRight(string(data), "\r\n"), nil
}

// passphrases returns a backend for each distinct passphrase that is not empty.
func passphrases(values ...string) []Backend {
	var list []Backend
	for i, value := range values {
		if value != "" && !slices.Contains(values[:i], value) {
			list = append(list, passphrase{storage.NewSecret(value)})
		}
	}
	return list
}
