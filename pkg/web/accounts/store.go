// Package accounts stores the accounts of a machine's web page, and verifies their logins. It runs in the supervisor.
//
// The monitors store the accounts, so all members have the same ones. Each machine has a copy, because the page is needed most while the
// monitors are down.
//
// Invariant: a login never writes its account, so it cannot undo a change on another machine. It records used codes in entries of their
// own.
//
// It must not import the packages that render the page.
package accounts

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Prefix starts the entries in the monitors' key-value store: NAME, NAME/step and NAME/used/HASH.
const Prefix = "holdfast/ui-account/"

// Entries is the part of the monitors' key-value store below Prefix.
type Entries interface {
	All(ctx context.Context) (map[string]string, error)
	Set(ctx context.Context, name, value string) error
	// Remove ignores a missing entry.
	Remove(ctx context.Context, name string) error
}

// Monitors implements Entries with a function that returns a shared connection.
type Monitors func(context.Context) (ceph.Cluster, error)

// All implements Entries.
func (connect Monitors) All(ctx context.Context) (map[string]string, error) {
	c, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := commands.ConfigKeyDump(ctx, c, Prefix)
	all := map[string]string{}
	for name, value := range stored {
		all[strings.TrimPrefix(name, Prefix)] = value
	}
	return all, err
}

// Set implements Entries.
func (connect Monitors) Set(ctx context.Context, name, value string) error {
	c, err := connect(ctx)
	if err != nil {
		return err
	}
	return commands.ConfigKeySetSecret(ctx, c, Prefix+name, storage.NewSecret(value))
}

// Remove implements Entries.
func (connect Monitors) Remove(ctx context.Context, name string) error {
	c, err := connect(ctx)
	if err != nil {
		return err
	}
	return commands.ConfigKeyRemove(ctx, c, Prefix+name)
}

const (
	recordVersion = 1
	readTimeout   = 4 * time.Second
	writeTimeout  = 15 * time.Second
)

// record is a stored account.
type record struct {
	Version  int          `json:"version"`
	Role     model.Role   `json:"role"`
	Stamp    string       `json:"stamp"`
	Changed  time.Time    `json:"changed"`
	Password passwordHash `json:"password"`
	TOTP     string       `json:"totp,omitempty"`           // the authenticator's secret
	Recovery []string     `json:"recovery_codes,omitempty"` // their hashes

	Unknown document.Unknown `json:"-"`
}

// entries is the content of Entries at one time. It is never changed.
type entries map[string]string

// find ignores a record that is damaged or from a newer version, so nobody can log in with it.
func (e entries) find(name string) (r record, found bool) {
	var err error
	r.Unknown, err = document.Decode([]byte(e[name]), &r)
	ok := validName.MatchString(name) && err == nil && r.Version == recordVersion
	return r, ok && r.Stamp != "" && r.Password.isValid()
}

func (e entries) describe(name string, r record) model.Account {
	a := model.Account{Name: name, Role: r.Role, Stamp: r.Stamp, Changed: r.Changed, TOTP: r.TOTP != ""}
	for _, hash := range r.Recovery {
		if e[usedEntry(name, hash)] == "" {
			a.RecoveryCodes++
		}
	}
	return a
}

// Store has the accounts of one cluster. It implements backend.Accounts.
type Store struct {
	Entries Entries
	File    string // this machine's copy; its directory is created by the first use of the page
	Machine string // names the page in authenticator apps
	Now     func() time.Time
	Log     *slog.Logger
	// Record adds an event to the page's history.
	Record func(ctx context.Context, user, text string)

	changing sync.Mutex // orders the reads and changes of Entries
	known    atomic.Pointer[entries]
	guard    guard
	// authenticators has the state of the codes that only this process knows.
	authenticators authenticators
}

// Refresh implements backend.Accounts.
func (s *Store) Refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout) // from before the lock, so that callers do not wait for one timeout each
	defer cancel()
	s.changing.Lock()
	defer s.changing.Unlock()
	_, err := s.read(ctx)
	return err
}

// read updates the copy. The caller holds s.changing.
func (s *Store) read(ctx context.Context) (entries, error) {
	all, err := s.Entries.All(ctx)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "read the accounts from the monitors: %w", err)
	}
	s.remember(all)
	return all, nil
}

func (s *Store) remember(all entries) {
	if last := s.known.Swap(&all); last != nil && maps.Equal(*last, all) {
		return
	}
	data, err := json.Marshal(all)
	if err == nil {
		err = durable.WriteIfChanged(s.File, data, 0o600)
	}
	if err != nil { // an outdated copy could accept a deleted account
		s.Log.Warn("cannot store the copy of the web page's accounts", logging.KeyError, errors.Join(err, durable.Remove(s.File)))
	}
}

func (s *Store) last() entries {
	if s.known.Load() == nil {
		all := entries{}
		if data, err := os.ReadFile(s.File); err != nil || json.Unmarshal(data, &all) != nil {
			return nil
		}
		s.known.CompareAndSwap(nil, &all)
	}
	return *s.known.Load()
}

// Known implements backend.Accounts.
func (s *Store) Known() (list []model.Account) {
	all := s.last()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if r, found := all.find(name); found {
			list = append(list, all.describe(name, r))
		}
	}
	return list
}

// write calls a function with the present entries, and stores the changes that it returns. An empty value removes an entry.
func (s *Store) write(ctx context.Context, change func(entries) (map[string]string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	s.changing.Lock()
	defer s.changing.Unlock()
	all, err := s.read(ctx)
	if err != nil {
		return err
	}
	changes, err := change(all)
	if err != nil {
		return err
	}
	all = maps.Clone(all)
	defer func() { s.remember(all) }()
	for _, name := range slices.Sorted(maps.Keys(changes)) { // an account comes before its used codes
		if changes[name] == "" {
			err = s.Entries.Remove(ctx, name)
		} else {
			err = s.Entries.Set(ctx, name, changes[name])
		}
		if err != nil {
			return fault.New(fault.Unavailable, "store the account in the monitors: %w", err)
		}
		all[name] = changes[name]
		if changes[name] == "" {
			delete(all, name)
		}
	}
	return nil
}
