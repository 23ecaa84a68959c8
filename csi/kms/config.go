package kms

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Config maps IDs to the configured key management services (KMS). Default is always available as well.
type Config map[string]source

// types maps the "type" of an entry to its parser.
var types = map[string]func(entry []byte) (source, error){"file": parseFile, "vault": parseVault}

// Load reads a config file such as {"ID": {"type": "file", "path": "/etc/holdfast/kms/passphrase"}}; see vault for the other type. Without
// a file, only Default exists. The result is usable even if Load returns an error: an invalid entry affects only the volumes that use it.
func Load(path string) (Config, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return Config{}, nil
	}
	if err != nil {
		return Config{}, fmt.Errorf("read the KMS config: %w", err)
	}
	return Parse(data)
}

// Parse parses a config. If some entries are invalid, it returns fault.Invalid but still returns all entries. An invalid entry fails when
// it is used.
func Parse(data []byte) (Config, error) {
	var entries map[string]json.RawMessage
	if err := json.Unmarshal(data, &entries); err != nil {
		return Config{}, fault.New(fault.Invalid, "the KMS config must be a JSON object that maps each KMS ID to its settings: %v", err)
	}
	c := Config{}
	var all error
	for id, entry := range entries {
		from, err := parseEntry(id, entry)
		if err != nil {
			err = fmt.Errorf("KMS config: %q: %w", id, err)
			all, from = errors.Join(all, err), broken{err}
		}
		c[id] = from
	}
	return c, all
}

func parseEntry(id string, entry []byte) (source, error) {
	if id == "" || id == Default {
		return nil, fault.New(fault.Invalid, "this KMS ID is reserved for the passphrase from the CSI secrets")
	}
	var kind struct{ Type string }
	if err := json.Unmarshal(entry, &kind); err != nil {
		return nil, fault.New(fault.Invalid, "%v", err)
	}
	parse, ok := types[kind.Type]
	if !ok {
		return nil, fault.New(fault.Invalid, "unknown KMS type %q; supported types: %s",
			kind.Type, strings.Join(slices.Sorted(maps.Keys(types)), ", "))
	}
	return parse(entry)
}

// broken stands in for a KMS whose config entry is invalid. It cannot be used.
type broken struct{ err error }

func (b broken) backends() ([]Backend, error) { return nil, b.err }
func (broken) lookFor() string                { return "" }

// decode parses an entry, and refuses unknown fields.
func decode(entry []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(entry))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fault.New(fault.Invalid, "%v", err)
	}
	return nil
}

// Keyring combines the configured services with the secrets of one call.
func (c Config) Keyring(secrets map[string]string) Keyring { return Keyring{c, secrets} }

// Knows checks that id names a KMS. If not, it returns a fault.Invalid error that lists the known IDs.
func (c Config) Knows(id string) error {
	if _, ok := c[id]; ok || id == Default {
		return nil
	}
	known := append(slices.Sorted(maps.Keys(c)), Default)
	return fault.New(fault.Invalid, "parameter \"encryptionKMSID\": KMS %q does not exist; available: %s", id, strings.Join(known, ", "))
}
