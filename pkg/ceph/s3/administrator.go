package s3

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Administrator is the gateway's admin user, which creates all other users. It is omitted from user listings.
const Administrator = "holdfast-admin"

// administratorCaps lists the admin user's capabilities.
const administratorCaps = "users=*;buckets=*;metadata=read"

// MakeAdministrator creates the admin user if it is missing, and returns its key. It lets Ceph generate the key, because radosgw-admin only
// accepts a key as a command-line argument, which other local users could read.
func (t Tool) MakeAdministrator(ctx context.Context) (Key, error) {
	look := func() ([]byte, error) { return t.Run(ctx, "user", "info", "--uid", Administrator) }
	out, err := look()
	if err != nil {
		out, err = t.Run(ctx, "user", "create", "--uid", Administrator, "--display-name", "Holdfast", "--caps", administratorCaps)
	}
	if err != nil { // another gateway of the store may have created the user first
		if created, again := look(); again == nil {
			out, err = created, nil
		}
	}
	if err != nil {
		return Key{}, fmt.Errorf("create the gateway's administrator: %w", err)
	}
	keys, err := keysIn(out)
	if err != nil || len(keys) == 0 {
		return Key{}, fault.New(fault.Unavailable, "the S3 gateway's administrator has no key")
	}
	return keys[0].key(), nil
}

// LetAdministratorRead lets the admin user read all objects, and override policies. A bucket's owner cannot read those that other
// users have stored in it. The admin user gains nothing that it could not do with the users' keys, which it can look up.
func (t Tool) LetAdministratorRead(ctx context.Context) error {
	if _, err := t.Run(ctx, "user", "modify", "--uid", Administrator, "--admin"); err != nil {
		return fmt.Errorf("let the gateway's administrator read the buckets: %w", err)
	}
	return nil
}

type storedKey struct {
	ID     string `json:"access_key"`
	Secret string `json:"secret_key"`
}

func (k storedKey) key() Key { return Key{k.ID, storage.NewSecret(k.Secret)} }

// RootPool is the pool that stores the gateways' configuration. Read access to it gives access to every user's keys.
const RootPool = ".rgw.root"

// Namespace is Holdfast's RADOS namespace in RootPool. Gateways do not use it. It contains one object per store, named by AdministratorIn,
// which holds the admin user's key.
const Namespace = "holdfast"

// AdministratorIn returns the name of the RADOS object that holds the admin user's key for a store.
func AdministratorIn(store string) string { return "administrator." + store }

// Encode returns the key in the format that is stored in the object named by AdministratorIn.
func (k Key) Encode() ([]byte, error) {
	text, err := json.Marshal(storedKey{k.ID, k.Secret.Reveal()}) //nolint:gosec // the key is stored next to all other keys
	if err != nil {
		return nil, fmt.Errorf("encode the administrator's key: %w", err)
	}
	return text, nil
}

// ParseKey decodes the result of Encode.
func ParseKey(text []byte) (Key, error) {
	var k storedKey
	if err := json.Unmarshal(text, &k); err != nil || k.ID == "" || k.Secret == "" {
		return Key{}, fault.New(fault.Invalid, "the administrator's key is damaged") // the error must not reveal the stored text
	}
	return k.key(), nil
}
