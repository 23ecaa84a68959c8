package kms

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// Config maps IDs to the configured key management services (KMS). Default is always available as well, also in the zero value.
type Config struct {
	// read returns the entries and their errors. An invalid entry affects only the volumes that use it.
	read func() (entries, error)
}

type entries map[string]source

func (c Config) entries() (entries, error) {
	if c.read == nil {
		return nil, nil
	}
	return c.read()
}

// Err returns why the config, or one of its entries, cannot be used.
func (c Config) Err() error {
	_, err := c.entries()
	return err
}

// types maps the "type" of an entry to its parser.
var types = map[string]func(entry []byte) (source, error){"file": parseFile, "vault": parseVault}

// Load returns the config in a file such as {"ID": {"type": "file", "path": "/etc/holdfast/kms/passphrase"}}; see vault for the other type.
// Without a file, only Default exists. The file is read at each use until it has no errors, so a correction needs no restart.
func Load(path string) Config {
	var mu sync.Mutex
	var valid entries
	return Config{func() (entries, error) {
		mu.Lock()
		defer mu.Unlock()
		if valid != nil {
			return valid, nil
		}
		data, err := userfile.Read(path, userfile.TextLimit)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read the KMS config: %w", err)
		}
		all, err := parse(data)
		if err == nil {
			valid = all
		}
		return all, err
	}}
}

// Parse parses a config. If some entries are invalid, it returns fault.Invalid but still returns all entries. An invalid entry fails when
// it is used.
func Parse(data []byte) (Config, error) {
	all, err := parse(data)
	return Config{func() (entries, error) { return all, err }}, err
}

// Validate is like Parse, for a process that does not have the files that the entries name.
func Validate(data []byte) error {
	all, err := parse(data)
	if all == nil {
		return err
	}
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if entry, isBroken := all[id].(broken); isBroken && !errors.Is(entry.err, fs.ErrNotExist) {
			errs = append(errs, entry.err)
		}
	}
	return errors.Join(errs...)
}

// parse returns nil if the data is not a JSON object.
func parse(data []byte) (all entries, failed error) {
	var texts map[string]json.RawMessage
	if err := json.Unmarshal(userfile.Text(data), &texts); err != nil {
		return nil, fault.New(fault.Invalid, "the KMS config must be a JSON object that maps each KMS ID to its settings: %v", err)
	}
	all = entries{}
	for _, id := range slices.Sorted(maps.Keys(texts)) {
		from, err := parseEntry(id, texts[id])
		if err != nil {
			err = fmt.Errorf("KMS config: %q: %w", id, err)
			failed, from = errors.Join(failed, err), broken{err}
		}
		all[id] = from
	}
	return all, failed
}

func parseEntry(id string, entry []byte) (source, error) {
	if id == "" || id == Default {
		return nil, fault.New(fault.Invalid, "this KMS ID is reserved for the passphrase from the CSI secrets")
	}
	var kind struct{ Type string }
	if err := json.Unmarshal(entry, &kind); err != nil {
		return nil, fault.New(fault.Invalid, "%v", err)
	}
	parseType, ok := types[kind.Type]
	if !ok {
		return nil, fault.New(fault.Invalid, "unknown KMS type %q; supported types: %s",
			kind.Type, strings.Join(slices.Sorted(maps.Keys(types)), ", "))
	}
	return parseType(entry)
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

// find returns the KMS with an ID other than Default. It returns unknownError if the config is readable and lacks the ID.
func (c Config) find(id string) (source, error) {
	all, err := c.entries()
	switch from, ok := all[id]; {
	case ok:
		return from, nil
	case all == nil && err != nil:
		return nil, fmt.Errorf("KMS %q cannot be used until kms.json is corrected: %w", id, err)
	}
	return nil, unknownError{id, append(slices.Sorted(maps.Keys(all)), Default)}
}

// unknownError is a fault.Invalid that lists the known IDs.
type unknownError struct {
	id    string
	known []string
}

func (unknownError) Unwrap() error { return fault.Invalid }

func (e unknownError) Error() string {
	return fmt.Sprintf("parameter \"encryptionKMSID\": KMS %q does not exist; available: %s", e.id, strings.Join(e.known, ", "))
}
