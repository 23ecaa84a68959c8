package commands

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// User is a cephx entity: a client or a daemon.
type User struct {
	Name string
	Key  storage.Secret
	Caps map[string]string // keyed by service: mon, osd, mds, mgr
}

type userResponse struct {
	Name string            `json:"entity"`
	Key  string            `json:"key"`
	Caps map[string]string `json:"caps"`
}

func (r userResponse) user() User { return User{r.Name, storage.NewSecret(r.Key), r.Caps} }

func oneUser(ctx context.Context, c Conn, prefix string, a args) (User, error) {
	list, err := monJSON[[]userResponse](ctx, c, prefix, a)
	if err != nil {
		return User{}, err
	}
	if len(list) != 1 {
		return User{}, fmt.Errorf("the response to %q lists %d Ceph users instead of one", prefix, len(list))
	}
	return list[0].user(), nil
}

// AuthGet returns a user, or fault.NotFound if the user does not exist.
func AuthGet(ctx context.Context, c Conn, name string) (User, error) {
	return oneUser(ctx, c, "auth get", args{"entity": name})
}

// AuthList returns all users.
func AuthList(ctx context.Context, c Conn) ([]User, error) {
	dump, err := monJSON[struct {
		Users []userResponse `json:"auth_dump"`
	}](ctx, c, "auth ls", nil)
	var users []User
	for _, r := range dump.Users {
		users = append(users, r.user())
	}
	return users, err
}

// AuthGetOrCreateKey returns a user's key. It creates a missing user, without caps.
func AuthGetOrCreateKey(ctx context.Context, c Conn, name string) (storage.Secret, error) {
	r, err := monJSON[userResponse](ctx, c, "auth get-or-create-key", args{"entity": name})
	return r.user().Key, err
}

// AuthCaps replaces a user's caps. The list alternates between a service and its caps.
func AuthCaps(ctx context.Context, c Conn, name string, pairs []string) error {
	return mon(ctx, c, "auth caps", args{"entity": name, "caps": pairs})
}

// AuthRemove removes a user. Its open connections keep working.
func AuthRemove(ctx context.Context, c Conn, name string) error {
	return mon(ctx, c, "auth rm", args{"entity": name})
}

// AuthImport creates or replaces users with their keys and caps, all or none. The old keys stop working for new connections.
func AuthImport(ctx context.Context, c Conn, users ...User) error {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "#", `\#`, ";", `\;`, "\n", " ") // the grammar in common/ConfUtils.cc
	var keyring bytes.Buffer
	for _, u := range users {
		fmt.Fprintf(&keyring, "[%s]\nkey = %s\n", escape.Replace(u.Name), u.Key.Reveal())
		if len(u.Caps) == 0 { // Ceph refuses a user without caps, and reports empty ones as an error; every client knows the FSID anyway
			keyring.WriteString("caps mon = \"allow command fsid\"\n")
		}
		for _, service := range slices.Sorted(maps.Keys(u.Caps)) {
			fmt.Fprintf(&keyring, "caps %s = \"%s\"\n", service, escape.Replace(u.Caps[service]))
		}
	}
	_, err := c.Mon(ctx, request("auth import", nil), keyring.Bytes())
	return err
}

// Ciphers are the key types in the response to "mon dump". Monitors that support only one key type omit these fields.
type Ciphers struct {
	Service   Cipher   `json:"auth_service_cipher"`   // the type of the tickets that clients present to daemons
	Preferred Cipher   `json:"auth_preferred_cipher"` // the type of new keys
	Allowed   []Cipher `json:"auth_allowed_ciphers"`
}

// Cipher is a key type, identified by the number that cephx keys use for it.
type Cipher struct {
	Type uint16 `json:"value"`
}

// MonCiphers returns the key types that the monitors use.
func MonCiphers(ctx context.Context, c Conn) (Ciphers, error) {
	return monJSON[Ciphers](ctx, c, "mon dump", nil)
}

// MonSet changes a setting of the monitor map, such as auth_service_cipher.
func MonSet(ctx context.Context, c Conn, name, value string) error {
	return mon(ctx, c, "mon set", args{"name": name, "value": value})
}
