package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
)

// runnableCeph returns the installed version of Ceph, or an error if it is unsupported.
func runnableCeph(ctx context.Context, runner command.Runner) (config.Version, error) {
	installed, err := config.Installed(ctx, runner)
	if err == nil {
		_, err = preflight.CheckCeph(installed)
	}
	return installed, err
}

// checkReleaseGap returns a clear error if the cluster is too old or too new for the installed Ceph. Without this check the monitors would
// just exit. The release argument is the cluster's Ceph release, or 0 for a new cluster.
func checkReleaseGap(installed config.Version, release int, dir string) error {
	switch {
	case release > installed.Major:
		return fault.New(fault.Precondition,
			"the cluster in %s last ran with Ceph %d, and the installed Ceph %s cannot open it: reinstall Ceph %d", dir, release, installed, release)
	case installed.IsBeyondReachOf(release):
		between := release + config.UpgradeReach
		return fault.New(fault.Precondition,
			"the cluster in %s last ran with Ceph %d, and the installed Ceph %s cannot open a cluster that is more than %d releases older; "+
				"nothing was changed. Install Ceph %d, run `holdfast up` and `holdfast down` with it, and then install Ceph %d again",
			dir, release, installed, config.UpgradeReach, between, installed.Major)
	}
	return nil
}

// requiredRelease returns the release that a member's OSDs need, or 0. A machine without a monitor knows it only from the roster.
func (in *installation) requiredRelease() int {
	if r := in.roster(); r != nil && len(in.ownOSDs())+len(in.agentOSDs()) > 0 {
		return r.Release
	}
	return 0
}

// lastRelease returns the release that the monitors last agreed on, from their stores, or 0.
func (in *installation) lastRelease() (int, error) {
	last := 0
	for _, m := range in.config.Monitors {
		name, err := os.ReadFile(filepath.Join(in.paths.Data(m.Ref), "min_mon_release"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("read the Ceph release that last ran %s: %w", m.Ref.Name(), err)
		}
		release := strings.TrimSpace(string(name))
		if release != "" && config.ReleaseNumber(release) == 0 && in.config.Ceph.Major <= config.NewestRelease {
			return 0, fault.New(fault.Precondition,
				"the cluster in %s last ran with Ceph release %s, which is newer than the installed Ceph %s: reinstall the newer release",
				in.dir, release, in.config.Ceph)
		}
		last = max(last, config.ReleaseNumber(release))
	}
	return last, nil
}

// checkUpgrade rejects a change of release that Ceph does not support.
func (l *loader) checkUpgrade() error {
	last, err := l.lastRelease()
	if err != nil {
		return err
	}
	if note, _ := preflight.CheckCeph(l.config.Ceph); note != "" {
		l.life.notify(note)
	}
	return checkReleaseGap(l.config.Ceph, max(last, l.requiredRelease()), l.dir)
}

// enableNewFeatures enables the features of the installed Ceph, once all daemons run it and work.
func (s *startup) enableNewFeatures(ctx context.Context) error {
	c, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	return s.processes.asSingleMachine(c).finalize(ctx, s.onlyFailedOSDsAreDown, s.life.notify)
}

func (ps *processes) asSingleMachine(c ceph.Cluster) singleMachine {
	return singleMachine{
		ceph: c, installed: ps.config.Ceph, isUp: ps.life.isUp(), daemons: append(ps.daemons(), ps.agentOSDs()...), outdated: ps.outdated,
	}
}

// outdated lists the daemons whose program file has been replaced.
func (ps *processes) outdated() []string {
	var list []string
	all := append(ps.daemons(), ps.agentOSDs()...)
	if ps.isMember() && ps.enabledGateway() != nil {
		all = append(all, gateway.Ref())
	}
	for _, r := range all {
		p, err := ps.children.Find(r.Name(), ps.config.Command(r))
		if err != nil {
			continue
		}
		if _, replaced := p.Program(); replaced {
			list = append(list, r.Name())
		}
	}
	return list
}
