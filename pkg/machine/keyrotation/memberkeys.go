package keyrotation

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// Each member also gets a new private key, which never leaves it. The roster lists that key as NextKey before the commit, so the machines
// can switch in any order and without a quorum. The old key never gets a certificate of the new CA, so it needs no revocation.

// memberKeys has the hashes of a member's public keys. Both are empty for a single machine.
type memberKeys struct {
	Current string `json:"current,omitempty"`
	Next    string `json:"next,omitempty"`
}

// nextKeyDir has the key that was created for the last rotation, until Switch uses it.
func (f Files) nextKeyDir() string { return filepath.Join(f.Member, "next") }

const keyFile = "tls.key"

func hashOfKeyIn(dir string) (string, error) {
	if _, err := os.Stat(filepath.Join(dir, keyFile)); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	_, request, err := pki.Request(dir)
	if err != nil {
		return "", err
	}
	return pki.KeyHash(request)
}

func (f Files) memberKeys() (keys memberKeys, err error) {
	if f.Member == "" {
		return keys, nil
	}
	if keys.Current, err = hashOfKeyIn(f.Member); err == nil {
		keys.Next, err = hashOfKeyIn(f.nextKeyDir())
	}
	return keys, err
}

// createNextKey does not reuse the key of an abandoned rotation, because it may have leaked since.
func (f Files) createNextKey() error {
	if f.Member == "" {
		return nil
	}
	if err := os.RemoveAll(f.nextKeyDir()); err != nil {
		return err
	}
	_, _, err := pki.Request(f.nextKeyDir())
	return cmp.Or(err, durable.SyncDir(f.Member))
}

// switchMemberKey keeps the old key unless the other machines expect the new one.
func (f Files) switchMemberKey() error {
	keys, err := f.memberKeys()
	if err != nil || f.Member == "" {
		return err
	}
	if keys.Next != "" && keys.Next == f.ListedKey {
		if err := os.Rename(filepath.Join(f.nextKeyDir(), keyFile), filepath.Join(f.Member, keyFile)); err != nil {
			return err
		}
	}
	return cmp.Or(durable.SyncDir(f.Member), os.RemoveAll(f.nextKeyDir()))
}

// recordSwitches makes the roster forget the old key of each machine that uses its next one.
func recordSwitches(list *roster.Roster, all responses) {
	for _, one := range all {
		if m := list.Machine(one.Name); m != nil && m.NextKey != "" && m.NextKey == one.Keys.Current {
			m.Key, m.NextKey = m.NextKey, ""
		}
	}
}

// announce lists the machines' next keys. It also prevents a join during the rotation, and one with a token that a thief has created.
func (r *Rotator) announce(ctx context.Context, all responses) error {
	if r.Members == nil {
		return nil
	}
	return r.Members.ChangeRoster(ctx, "prepared a key rotation, and cancelled the invitations", func(list *roster.Roster) error {
		list.Cancel(list.OpenInvitations(time.Now()))
		list.Invitations = nil // a used one would count as open once its machine has another key
		recordSwitches(list, all)
		for _, one := range all {
			if m := list.Machine(one.Name); m != nil {
				m.NextKey = one.Keys.Next
			}
		}
		return nil
	})
}
