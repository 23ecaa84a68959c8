// Package externalceph prepares a Ceph cluster that Holdfast does not run for the CSI driver.
//
// Invariant: it only adds. It removes no cap, replaces no existing key, and changes no option that an administrator has set.
package externalceph

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// Setup prepares one cluster.
type Setup struct {
	Ceph    commands.Conn
	Volumes config.Volumes
	DryRun  bool
	// Report gets a description of each step, before it runs.
	Report func(step string)
}

// Access is what the CSI driver needs to reach the cluster. After a dry run, new users have no keys.
type Access struct {
	FSID     string
	Monitors []string
	Users    map[string]config.Entity
	// Existed is true if the nodes' user was there before, so that some Kubernetes cluster probably has its key.
	Existed  bool
	Warnings []string
}

// recordsPGs is enough for the records, which are small objects.
const recordsPGs = 8

// Run creates what is missing, and can be repeated.
func (s Setup) Run(ctx context.Context) (a Access, err error) {
	quorum, err := commands.QuorumStatus(ctx, s.Ceph)
	if err != nil {
		return a, fmt.Errorf("reach the Ceph cluster: %w", err)
	}
	osdMap, err := commands.OSDDump(ctx, s.Ceph)
	if err == nil {
		err = s.checkVolumes(ctx, osdMap)
	}
	if err == nil {
		err = s.ensureStorage(ctx, osdMap)
	}
	if err != nil {
		return a, err
	}
	a = Access{FSID: osdMap.FSID, Monitors: quorum.Addresses(), Users: map[string]config.Entity{}}
	for _, user := range []config.Entity{
		{Name: config.Provisioner, Caps: config.ProvisionerCaps(s.Volumes)}, {Name: config.Node, Caps: config.NodeCaps(s.Volumes)},
	} {
		existing, err := commands.AuthGet(ctx, s.Ceph, user.Name)
		a.Existed = err == nil
		if a.Existed || errors.Is(err, fault.NotFound) {
			a.Users[user.Name], err = s.ensureUser(ctx, user, existing, !a.Existed)
		}
		if err != nil {
			return a, fmt.Errorf("user %s: %w", user.Name, err)
		}
	}
	if kind, _ := config.TypeOfKey(a.Users[config.Node].Key.Reveal()); kind > config.AES {
		a.Warnings = append(a.Warnings, "the nodes' key has a type that kernels before Linux 7.0 cannot use: see docs/reference/ceph-users.md")
	}
	return a, nil
}

// plainName matches the names that Ceph's caps accept without quotes.
var plainName = regexp.MustCompile(`^[A-Za-z0-9_.][A-Za-z0-9_.-]*$`)

func (s Setup) checkVolumes(ctx context.Context, osdMap commands.OSDMap) error {
	for _, name := range slices.Concat(s.Volumes.Pools, s.Volumes.Filesystems) {
		if !plainName.MatchString(name) {
			return fault.New(fault.Invalid, "Ceph's caps cannot contain the name %q: use letters, digits, '_', '.' and '-'", name)
		}
	}
	for _, name := range s.Volumes.Pools {
		if _, exists := osdMap.Pool(name); !exists {
			return fault.New(fault.NotFound, "the pool %s does not exist: create it first; `ceph osd pool ls` lists the pools", name)
		}
	}
	list, err := commands.FSList(ctx, s.Ceph)
	for _, name := range s.Volumes.Filesystems {
		if err == nil && !slices.ContainsFunc(list, func(fs commands.FSPools) bool { return fs.Name == name }) {
			return fault.New(fault.NotFound, "the file system %s does not exist: create it first; `ceph fs ls` lists the file systems", name)
		}
	}
	return err
}

func (s Setup) step(what string, do func() error) error {
	s.Report(what)
	if s.DryRun {
		return nil
	}
	if err := do(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

func (s Setup) ensureStorage(ctx context.Context, osdMap commands.OSDMap) error {
	_, exists := osdMap.Pool(config.PoolRecords)
	err := s.step("ensure the pool "+config.PoolRecords+" for the records of volumes", func() error {
		if !exists {
			if err := commands.PoolCreate(ctx, s.Ceph, config.PoolRecords, recordsPGs); err != nil {
				return err
			}
		}
		return commands.PoolEnableApplication(ctx, s.Ceph, config.PoolRecords, admin.RecordsApplication)
	})
	if err != nil {
		return err
	}
	for _, name := range s.Volumes.Filesystems {
		group := commands.Group{Filesystem: name, Name: config.SubvolumeGroup}
		err := s.step("ensure the subvolume group "+group.Name+" in "+name, func() error { return commands.GroupCreate(ctx, s.Ceph, group, "") })
		if err != nil {
			return err
		}
	}
	return nil
}

func (s Setup) ensureUser(ctx context.Context, user config.Entity, existing commands.User, isNew bool) (config.Entity, error) {
	user.Key, user.Caps = existing.Key, withGrants(existing.Caps, user.Caps)
	if !isNew && maps.Equal(existing.Caps, user.Caps) {
		return user, nil
	}
	what := "add caps to the user " + user.Name
	if isNew {
		what = "create the user " + user.Name
	}
	err := s.step(what, func() (err error) {
		if user, err = admin.EnsureUser(ctx, s.Ceph, user); err != nil || !isNew {
			return err
		}
		types, err := admin.ReadKeyTypes(ctx, s.Ceph)
		if kind, _ := config.TypeOfKey(user.Key.Reveal()); err == nil && kind != config.AES && types.Allows(config.AES) {
			user.Key, err = admin.ReplaceKey(ctx, s.Ceph, user.Name, config.AES) // for older kernels and clients
		}
		return err
	})
	return user, err
}

// withGrants appends the wanted grants that the current caps lack.
func withGrants(current, wanted config.Caps) config.Caps {
	all := config.Caps{}
	maps.Copy(all, current)
	for service, text := range wanted {
		for grant := range strings.SplitSeq(text, ", ") {
			if grant != "" && !slices.Contains(strings.Split(all[service], ", "), grant) {
				all[service] = strings.TrimPrefix(all[service]+", "+grant, ", ")
			}
		}
	}
	return all
}
