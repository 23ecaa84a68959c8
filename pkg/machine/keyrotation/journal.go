// Package keyrotation replaces the CA and all cephx keys of a cluster of one or several machines. It must not import the supervisor.
//
// A Ceph client or daemon cannot reload its key, so all volumes are unmounted and all daemons restart. The first machine by name drives
// the rotation:
//
//  1. Every machine stores a Journal with the new secrets, and its supervisor trusts the new CA too. The old keys still work.
//  2. Every machine unmounts its volumes. It mounts them again if the driver gives up or disappears.
//  3. The driver gives Ceph all new keys in one command. That is the commit.
//  4. A machine that learns of the commit, from the driver, from another machine or from Ceph, restarts its supervisor. The new
//     supervisor calls Switch before it starts anything.
//  5. A machine that has seen all others switch verifies Ceph's keys, distrusts the old CA, and deletes the journal's secrets.
//
// Invariant: Ceph gets no key before every machine has stored it. After the commit, no machine needs the driver, and no daemon waits for
// a machine that has failed.
package keyrotation

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Stage is one machine's progress.
type Stage string

// The stages, in their order.
const (
	Prepared  Stage = "prepared"  // the machine has the new secrets, and does not know of a commit
	Committed Stage = "committed" // Ceph has the new keys
	Switched  Stage = "switched"  // the machine's files have the new secrets, and no daemon runs with the old ones
	Finished  Stage = "finished"  // the old CA is distrusted; the journal has no secrets any more
)

const journalFormat = 1

// Journal is a machine's record of the last rotation. It is secret until it is Finished.
type Journal struct {
	Format int    `json:"format"`
	ID     string `json:"id"`
	Stage  Stage  `json:"stage"`
	// Members and Revoked are the keys of the machines that take part, and of those that were removed before the secrets were created.
	Members []string `json:"members,omitempty"`
	Revoked []string `json:"revoked,omitempty"`

	CA   pki.Pair          `json:"ca,omitzero"`
	Keys map[string]string `json:"keys,omitempty"` // the new cephx keys, by entity
	Old  map[string]string `json:"old,omitempty"`  // the fingerprints of the old ones
}

func journalPath(dir string) string {
	return filepath.Join(config.Paths{Dir: dir}.Keys(), "rotation.json")
}

// readJournal returns the zero Journal if the machine has never taken part in a rotation.
func readJournal(dir string) (j Journal, err error) {
	data, err := os.ReadFile(journalPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err != nil {
		return j, fmt.Errorf("read the journal of the key rotation: %w", err)
	}
	if json.Unmarshal(data, &j) != nil { // its error could quote a key
		j = Journal{}
	}
	if err := j.check(); err != nil {
		return Journal{}, fmt.Errorf("%s: %w", journalPath(dir), err)
	}
	return j, nil
}

func (j Journal) check() error {
	damaged := fault.New(fault.Invalid, "the journal of the key rotation is damaged: copy it from another machine; if none has an "+
		"unfinished rotation, delete it")
	switch {
	case j.Format > journalFormat:
		return fault.New(fault.Unsupported, "a newer Holdfast has started this key rotation: upgrade this machine")
	case j.Format < 1 || j.ID == "":
		return damaged
	case j.Stage == Finished:
		return nil
	case j.Stage != Prepared && j.Stage != Committed && j.Stage != Switched, j.Keys[config.Monitors] == "", j.Keys[config.Admin] == "":
		return damaged
	}
	for _, key := range j.Keys {
		if config.CheckKey(key) != nil {
			return damaged
		}
	}
	if _, err := pki.ParseServer(slices.Concat(j.CA.Cert, j.CA.Key)); err != nil {
		return damaged
	}
	return nil
}

func (j Journal) write(dir string) error { return document.RewriteFile(journalPath(dir), j, 0o600) }

// isOpen reports whether the rotation has started and has not finished.
func (j Journal) isOpen() bool { return j.ID != "" && j.Stage != Finished }

// isIn reports whether Ceph's users have the new keys.
func (j Journal) isIn(users []commands.User) bool {
	return slices.ContainsFunc(users, func(u commands.User) bool { return u.Key.Reveal() == j.Keys[u.Name] })
}

// newJournal creates a CA, and a key for the monitors and for each user. newest is the newest type of keys that all daemons support.
func newJournal(fsid string, users []commands.User, newest config.KeyType) (j Journal, err error) {
	j = Journal{Format: journalFormat, ID: rand.Text(), Stage: Prepared, Keys: map[string]string{}, Old: map[string]string{}}
	now := time.Now()
	if j.CA, err = pki.NewCA(fsid, now); err != nil {
		return j, err
	}
	types := map[string]config.KeyType{config.Monitors: newest}
	for _, u := range users {
		if types[u.Name], err = config.TypeOfKey(u.Key.Reveal()); err != nil {
			return j, fmt.Errorf("read the key of %s: %w", u.Name, err)
		}
		if staysOnMembers(u.Name) {
			types[u.Name] = max(types[u.Name], newest)
		}
		j.Old[u.Name] = fingerprint(u.Key)
	}
	for name, t := range types {
		key, err := config.NewKey(rand.Reader, now, t)
		if err != nil {
			return j, err
		}
		j.Keys[name] = key.Reveal()
	}
	return j, nil
}

func fingerprint(key storage.Secret) string {
	sum := sha256.Sum256([]byte(key.Reveal()))
	return hex.EncodeToString(sum[:])
}
