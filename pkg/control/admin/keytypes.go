package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// KeyTypes are the key types that the monitors use. All fields are zero if the Ceph version supports only one type.
type KeyTypes struct{ commands.Ciphers }

// ReadKeyTypes returns the monitors' current types of keys.
func ReadKeyTypes(ctx context.Context, c commands.Conn) (KeyTypes, error) {
	ciphers, err := commands.MonCiphers(ctx, c)
	if err != nil {
		return KeyTypes{}, fmt.Errorf("read which cephx key types the monitors allow: %w", err)
	}
	return KeyTypes{ciphers}, nil
}

// Allows reports whether the monitors support several key types and accept the type t.
func (k KeyTypes) Allows(t config.KeyType) bool {
	return slices.Contains(k.Allowed, commands.Cipher{Type: uint16(t)})
}

// OfDaemons returns the newest type that all daemons support, which is that of the tickets.
func (k KeyTypes) OfDaemons() config.KeyType { return max(config.AES, config.KeyType(k.Service.Type)) }

// CanRaiseTo reports whether the monitors accept the type t, but do not use it for tickets yet.
func (k KeyTypes) CanRaiseTo(t config.KeyType) bool {
	return k.Allows(t) && config.KeyType(k.Service.Type) < t
}

// Prefer makes a type the default for new keys. Existing keys do not change.
func (k KeyTypes) Prefer(ctx context.Context, c commands.Conn, t config.KeyType) error {
	return setCipher(ctx, c, "auth_preferred_cipher", k.Preferred, t)
}

// KeyType returns the newest key type that all daemons support. It returns the oldest type if no OSD is running.
func (v Versions) KeyType() config.KeyType {
	var types []config.KeyType
	for version := range v.counts() {
		types = append(types, version.KeyType())
	}
	if len(types) == 0 || len(v["osd"]) == 0 {
		return config.AES
	}
	return slices.Min(types)
}

// RaiseKeyType configures the monitors to use a newer key type for new keys and for the tickets that clients present to daemons. All
// daemons must support that type. Clients need not, because they never decrypt a ticket. Existing keys do not change, so no running client
// or daemon loses access.
//
// The ticket type is changed last. After that, RaiseKeyType no longer overrides an administrator's choice of type for new keys.
func RaiseKeyType(ctx context.Context, c commands.Conn, t config.KeyType) error {
	k, err := ReadKeyTypes(ctx, c)
	if err != nil || !k.CanRaiseTo(t) {
		return err
	}
	if err := k.Prefer(ctx, c, t); err != nil {
		return err
	}
	return setCipher(ctx, c, "auth_service_cipher", k.Service, t)
}

func setCipher(ctx context.Context, c commands.Conn, setting string, current commands.Cipher, t config.KeyType) error {
	if config.KeyType(current.Type) == t {
		return nil
	}
	if err := commands.MonSet(ctx, c, setting, t.String()); err != nil {
		return fmt.Errorf("set %s to %s: %w", setting, t, err)
	}
	return nil
}

// OutdatedKeys lists the entities whose keys have an older type than the tickets. It also returns that type, which all daemons support.
func OutdatedKeys(ctx context.Context, c commands.Conn) (entities []string, current config.KeyType, err error) {
	types, err := ReadKeyTypes(ctx, c)
	if current = config.KeyType(types.Service.Type); err != nil || current <= config.AES {
		return nil, current, err
	}
	entities, err = keysOlderThan(ctx, c, current)
	return entities, current, err
}

func keysOlderThan(ctx context.Context, c commands.Conn, newer config.KeyType) (entities []string, err error) {
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("read the keys: %w", err)
	}
	for _, u := range users {
		if t, err := config.TypeOfKey(u.Key.Reveal()); err == nil && t < newer {
			entities = append(entities, u.Name)
		}
	}
	return entities, nil
}
