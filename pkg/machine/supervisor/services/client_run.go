package services

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const followMonitorsInterval = time.Minute

// ReachCluster checks that a client can connect to its cluster.
func (cc *CSIConfig) ReachCluster(ctx context.Context) error {
	if err := cc.updateMonitors(ctx); err != nil {
		return fmt.Errorf("%w; %s", err, installation.ConnectAction(*cc.Client.Load(), err))
	}
	return nil
}

// FollowMonitors stores the current monitors until ctx is done, so that the client finds its cluster after monitors were replaced.
func (cc *CSIConfig) FollowMonitors(ctx context.Context) {
	for wait.For(ctx, followMonitorsInterval) {
		if !cc.Life.IsUp() {
			continue
		}
		if err := cc.updateMonitors(ctx); err != nil && ctx.Err() == nil {
			cc.Tools.Log.Debug("could not update the list of monitors", logging.KeyError, err)
		}
	}
}

func (cc *CSIConfig) updateMonitors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	c, err := cc.Access.Connect(ctx)
	if err != nil {
		return err
	}
	quorum, err := commands.QuorumStatus(ctx, c)
	if err != nil {
		return err
	}
	osds, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	file, monitors := *cc.Client.Load(), usableMonitors(quorum.Addresses(), osds)
	if len(monitors) == 0 || slices.Equal(monitors, slices.Sorted(slices.Values(file.Monitors))) {
		return nil
	}
	file.Monitors = monitors
	if err := durable.WriteIfChanged(supervisorapi.ClientFile(cc.Dir), file.Encode(), 0o600); err != nil {
		return err
	}
	cc.Client.Store(&file)
	cc.Tools.Log.Info("the cluster's monitors have changed", "monitors", monitors)
	cc.csiRequests.Lock() // as in HandleCSIFiles
	defer cc.csiRequests.Unlock()
	return cc.WriteCSIFiles(ctx)
}

var v1Address = regexp.MustCompile(`,v1:[^,]*\d`)

// usableMonitors drops the monitors' v1 addresses if an OSD does not offer that protocol, as after `holdfast network encrypt`. A kernel
// that gets such an address uses v1 for the OSDs too.
func usableMonitors(monitors []string, osds installation.OSDMap) (list []string) {
	if !slices.ContainsFunc(osds.OSDs, func(osd installation.OSDEntry) bool { return installation.IsUp(osd) && installation.LacksV1(osd) }) {
		return monitors
	}
	for _, m := range monitors {
		list = append(list, v1Address.ReplaceAllString(m, ""))
	}
	return list
}
