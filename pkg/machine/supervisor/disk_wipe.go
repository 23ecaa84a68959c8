package supervisor

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// wipeDiskOn passes `holdfast disks wipe --node` on to the machine that has the disk. The agents do not serve this call, because they
// change disks only by plans.
func (s *wiper) wipeDiskOn(ctx context.Context, r machineapi.WipeRequest) (machineapi.WipeReport, error) {
	m := s.Roster().Machine(r.Machine)
	switch {
	case m == nil || m.Stage == roster.Removed:
		return machineapi.WipeReport{}, members.UnknownMachine(r.Machine)
	case m.Name == s.State.Member:
		return s.wipeOwnDisk(ctx, r)
	}
	report, err := machineapi.WipeDisk.Call(ctx, s.Member.ClientOf(*m), r)
	if err != nil {
		return report, fmt.Errorf("%s: %w", m.Name, err)
	}
	return report, nil
}

func (s *wiper) wipeOwnDisk(ctx context.Context, r machineapi.WipeRequest) (machineapi.WipeReport, error) {
	if r.Machine != s.State.Member {
		return machineapi.WipeReport{}, fault.New(fault.Invalid, "the request is for %s, but this machine is %s", r.Machine, s.State.Member)
	}
	report, err := inventory.NewScanner(inventory.Config{Root: "/", FSID: s.State.FSID}).WipeNamed(ctx, r.Disk, s.State.FSID, r.Token)
	return machineapi.WipeReport(report), err
}
