package objectstore

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// Administrator is the gateway's user that makes all others. Lists do not have it.
const Administrator = "holdfast-admin"

// administratorCaps are what it may do beside its own buckets.
const administratorCaps = "users=*;buckets=*;metadata=read"

// MakeAdministrator makes the administrator, if there is none, and returns its key. Ceph makes the key itself: a program cannot be told one but by its arguments,
// which others can read.
func (t Tool) MakeAdministrator(ctx context.Context) (Key, error) {
	look := func() ([]byte, error) { return t.Run(ctx, "user", "info", "--uid", Administrator) }
	out, err := look()
	if err != nil {
		out, err = t.Run(ctx, "user", "create", "--uid", Administrator, "--display-name", "Holdfast", "--caps", administratorCaps)
	}
	if err != nil { // another gateway of the store may have been faster
		if made, again := look(); again == nil {
			out, err = made, nil
		}
	}
	if err != nil {
		return Key{}, fmt.Errorf("make the gateway's administrator: %w", err)
	}
	keys, err := keysIn(out)
	if err != nil || len(keys) == 0 {
		return Key{}, fault.New(fault.Unavailable, "the gateway's administrator has no key")
	}
	return keys[0].key(), nil
}

type storedKey struct {
	ID     string `json:"access_key"`
	Secret string `json:"secret_key"`
}

func (k storedKey) key() Key { return Key{k.ID, storage.NewSecret(k.Secret)} }

// RootPool is where gateways look first. Who may read it may read every user's keys.
const RootPool = ".rgw.root"

// Namespace in RootPool is Holdfast's: gateways do not look there. For each store, the object that AdministratorIn names has the administrator's key.
const Namespace = "holdfast"

// AdministratorIn is the name of that object.
func AdministratorIn(store string) string { return "administrator." + store }

// Encode returns the key as that object has it.
func (k Key) Encode() ([]byte, error) {
	text, err := json.Marshal(storedKey{k.ID, k.Secret.Reveal()}) //nolint:gosec // for a place where all keys are
	if err != nil {
		return nil, fmt.Errorf("encode the administrator's key: %w", err)
	}
	return text, nil
}

// ParseKey reads what Encode has written.
func ParseKey(text []byte) (Key, error) {
	var k storedKey
	if err := json.Unmarshal(text, &k); err != nil || k.ID == "" || k.Secret == "" {
		return Key{}, fault.New(fault.Invalid, "the administrator's key is damaged") // its text is not shown
	}
	return k.key(), nil
}
