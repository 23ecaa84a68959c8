package supervisor

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

// migrations returns the steps that convert what earlier versions have stored in the data directory. They run once the monitors work,
// and before a single machine's coordinators start and raise the version of their log. Each is idempotent.
func (s *startup) migrations() []installation.Step {
	return []installation.Step{
		{Name: "record of the key export", Check: s.isExportPublished, Do: services.ThroughElections(s.publishExport), Independent: true},
		{Name: "cluster version", Check: s.hasClusterVersion, Do: s.storeClusterVersion},
	}
}

func (s *startup) isExportPublished(ctx context.Context) (bool, error) {
	if _, err := os.Stat(installation.ExportedPath(s.in.Dir)); errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	hasRecord, _ := s.hasExportRecord(ctx) // publishExport tries again
	return hasRecord, nil
}

func (s *startup) hasExportRecord(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, settingsTimeout)
	defer cancel()
	c, err := s.access.Connect(ctx)
	if err != nil {
		return false, err
	}
	saved, err := commands.ConfigKeyDump(ctx, c, installation.SavedPrefix)
	return saved[installation.ExportedKey] != "", err
}

// publishExport notifies the other members of an export that was recorded only here.
func (s *startup) publishExport(ctx context.Context) error {
	record, err := os.ReadFile(installation.ExportedPath(s.in.Dir))
	if err != nil {
		return err
	}
	if hasRecord, err := s.hasExportRecord(ctx); hasRecord || err != nil {
		return err
	}
	return s.access.SetSaved(ctx, installation.ExportedKey, string(record))
}

// hasClusterVersion is true for a member, whose roster has the version.
func (s *startup) hasClusterVersion(context.Context) (bool, error) {
	return s.in.IsMember() || s.in.Load().Version >= int(clusterversion.Current), nil
}

// storeClusterVersion makes earlier programs refuse the directory of a single machine. They could not read its raft log.
func (s *startup) storeClusterVersion(context.Context) error {
	return s.in.Update(func(state *installation.State) error {
		state.Version = int(clusterversion.Current)
		return nil
	})
}
