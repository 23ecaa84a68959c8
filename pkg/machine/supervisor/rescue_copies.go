package supervisor

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
)

//holdfast:checks one-machine members

// A rescue keeps the earlier keys and monitors in a directory. Those copies are secrets that no rotation replaces, but they may also be the
// only keys of some data.

// checkNoRescueCopies refuses a change that deletes the data directory.
func checkNoRescueCopies(dir string) error {
	if list := membership.RescueCopies(dir); len(list) > 0 {
		return fault.New(fault.Precondition, "%s has the keys from before a rescue, which some data may need: run `%s` first",
			list[0], datadir.Command(dir, "keys", "clean"))
	}
	return nil
}

func rescueCopyChecks(dir string) []health.Check {
	list := membership.RescueCopies(dir)
	if len(list) == 0 {
		return nil
	}
	action := fmt.Sprintf("when you have checked your data, run `%s`", datadir.Command(dir, "keys", "clean"))
	return []health.Check{{
		Code: string(codes.KeysExposed), Severity: health.Info, Action: action,
		Message: "a rescue has left copies of the keys in " + strings.Join(list, ", ") + "; " + action,
	}}
}

func (s *Supervisor) deleteRescueCopies(ctx context.Context, r machineapi.RescueCopiesRequest) ([]string, error) {
	list := membership.RescueCopies(s.in.Dir)
	if len(list) == 0 {
		return nil, nil
	}
	if !s.life.IsUp() {
		return nil, fault.New(fault.Busy, "the cluster is not up yet, so its keys cannot be tested: `holdfast up` shows its progress")
	}
	keys, err := s.access.CurrentKeys(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.access.CheckOSDsOpen(ctx, keys, list); err != nil {
		return nil, fmt.Errorf("nothing was deleted: %w", err)
	}
	if err := checkVolumesOpen(ctx, s.in.Dir, keys); err != nil {
		return nil, fmt.Errorf("nothing was deleted: %w", err)
	}
	if r.DryRun {
		return list, nil
	}
	for _, dir := range list {
		if err := noMountsBelow(dir); err != nil {
			return nil, err
		}
		if err := os.RemoveAll(dir); err != nil {
			return nil, fmt.Errorf("remove %s: %w", dir, err)
		}
	}
	return list, nil
}

// checkVolumesOpen tests all encrypted volumes and snapshots, also if the user has dismissed the warning about them.
func checkVolumesOpen(ctx context.Context, dir string, keys installation.KeyFile) error {
	client, err := csiclient.Open(dir)
	if err != nil {
		return err
	}
	defer client.Close()
	checker := keyexport.Checker{Volumes: client.Admin()}
	if checker.Secrets, err = client.Secrets(""); err != nil {
		return err
	}
	list, err := checker.Encrypted(ctx)
	if err == nil {
		list, err = checker.Locked(ctx, list, keyexport.File(keys))
	}
	if err == nil && len(list) > 0 {
		return fault.New(fault.Precondition, "the cluster's keys do not open %s %q, so it may need the earlier ones: see `holdfast explain %s`",
			list[0].Kind, list[0].Name, codes.KeysMissing)
	}
	return err
}
