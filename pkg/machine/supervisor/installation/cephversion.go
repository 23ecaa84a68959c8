package installation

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
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
)

// RunnableCeph returns the installed version of Ceph, or an error if it is unsupported.
func RunnableCeph(ctx context.Context, runner command.Runner) (config.Version, error) {
	installed, err := config.Installed(ctx, runner)
	if err == nil {
		_, err = preflight.CheckCeph(installed)
	}
	return installed, err
}

// CheckReleaseGap returns a clear error if the cluster is too old or too new for the installed Ceph. Without this check the monitors would
// just exit. The release argument is the cluster's Ceph release, or 0 for a new cluster.
func CheckReleaseGap(installed config.Version, release int, dir string) error {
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

// RequiredRelease returns the release that a member's OSDs need, or 0. A machine without a monitor knows it only from the roster.
func (in *Installation) RequiredRelease() int {
	if r := in.Roster(); r != nil && len(in.OwnOSDs())+len(in.AgentOSDs()) > 0 {
		return r.Release
	}
	return 0
}

// LastRelease returns the release that the monitors last agreed on, from their stores, or 0.
func (in *Installation) LastRelease() (int, error) {
	last := 0
	for _, m := range in.Config.Monitors {
		name, err := os.ReadFile(filepath.Join(in.Paths.Data(m.Ref), "min_mon_release"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("read the Ceph release that last ran %s: %w", m.Ref.Name(), err)
		}
		release := strings.TrimSpace(string(name))
		if release != "" && config.ReleaseNumber(release) == 0 && in.Config.Ceph.Major <= config.NewestRelease {
			return 0, fault.New(fault.Precondition,
				"the cluster in %s last ran with Ceph release %s, which is newer than the installed Ceph %s: reinstall the newer release",
				in.Dir, release, in.Config.Ceph)
		}
		last = max(last, config.ReleaseNumber(release))
	}
	return last, nil
}
