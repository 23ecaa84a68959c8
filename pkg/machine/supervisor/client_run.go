package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// This file has the work of a client's supervisor, where it differs from that of a cluster's.

const followMonitorsInterval = time.Minute

func (in *installation) isClient() bool { return in.state.Client != "" }

// clientSteps returns the startup steps of a client. If the cluster does not respond, they fail and are repeated.
func (s *startup) clientSteps() []step {
	return []step{
		{name: "CSI files", check: neverDone, do: s.csi.writeCSIFiles},
		{name: "CSI services", check: neverDone, do: s.processes.startCSI, verify: s.processes.awaitCSI},
		{name: "cluster", check: neverDone, do: s.csi.reachCluster},
		{name: "mounts", check: neverDone, do: s.mountVolumes},
	}
}

func (cc *csiConfig) reachCluster(ctx context.Context) error {
	if err := cc.updateMonitors(ctx); err != nil {
		return fmt.Errorf("%w; %s", err, connectAction(*cc.client.Load(), err))
	}
	return nil
}

// followMonitors stores the current monitors until ctx is done, so that the client finds its cluster after monitors were replaced.
func (cc *csiConfig) followMonitors(ctx context.Context) {
	for wait.For(ctx, followMonitorsInterval) {
		if !cc.life.isUp() {
			continue
		}
		if err := cc.updateMonitors(ctx); err != nil && ctx.Err() == nil {
			cc.tools.Log.Debug("could not update the list of monitors", logging.KeyError, err)
		}
	}
}

func (cc *csiConfig) updateMonitors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	c, err := cc.access.connect(ctx)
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
	file, monitors := *cc.client.Load(), usableMonitors(quorum.Addresses(), osds)
	if len(monitors) == 0 || slices.Equal(monitors, slices.Sorted(slices.Values(file.Monitors))) {
		return nil
	}
	file.Monitors = monitors
	if err := durable.WriteIfChanged(supervisorapi.ClientFile(cc.dir), file.Encode(), 0o600); err != nil {
		return err
	}
	cc.client.Store(&file)
	cc.tools.Log.Info("the cluster's monitors have changed", "monitors", monitors)
	cc.csiRequests.Lock() // as in handleCSIFiles
	defer cc.csiRequests.Unlock()
	return cc.writeCSIFiles(ctx)
}

var v1Address = regexp.MustCompile(`,v1:[^,]*\d`)

func lacksV1(osd osdEntry) bool { return !strings.Contains(osd.Addresses.String(), "v1:") }

// usableMonitors drops the monitors' v1 addresses if an OSD does not offer that protocol, as after `holdfast network encrypt`. A kernel
// that gets such an address uses v1 for the OSDs too.
func usableMonitors(monitors []string, osds osdMap) (list []string) {
	if !slices.ContainsFunc(osds.OSDs, func(osd osdEntry) bool { return isUp(osd) && lacksV1(osd) }) {
		return monitors
	}
	for _, m := range monitors {
		list = append(list, v1Address.ReplaceAllString(m, ""))
	}
	return list
}

// followAddress lets a client's programs continue after the machine's address has changed, until ctx is done. The kernel's clients notice
// that through their own keepalives.
func (s *Supervisor) followAddress(ctx context.Context) {
	owners := func() ([]int, error) {
		u, err := s.attachments.mountHost().Usage()
		pids := []int{os.Getpid()}
		daemons, _ := s.children.List()
		for _, d := range daemons {
			pids = append(pids, d.PID)
		}
		for _, p := range u.Helpers {
			pids = append(pids, p.PID)
		}
		return pids, err
	}
	wait.Repeat(ctx, members.PeerInterval, func() error {
		reset, err := members.ResetConnectionsOfLostAddresses(isAddressLost, owners)
		if reset > 0 && err == nil {
			s.tools.Log.Info("reset the connections from a former address", "count", reset)
		}
		return err
	}, func(err error) {
		s.tools.Log.Warn("volumes may wait for 15 minutes after this machine's address changes", logging.KeyError, err)
	})
}

// connectAction returns the next step for a client that cannot connect to its cluster.
func connectAction(file clientfile.File, err error) string {
	again := "run `holdfast client export " + shell.Quote(string(file.Name)) + " --overwrite` on the cluster's machine, " +
		"and import the new file"
	keyType, _ := config.TypeOfKey(file.ProvisionerKey.Reveal()) // Parse has checked the key
	switch {
	case keyType != config.AES && (errors.Is(err, fault.Denied) || errors.Is(err, fault.Invalid)):
		return "if this machine's Ceph is older than 20.2.4, export the client with --key-type aes; otherwise its keys are gone: " + again
	case errors.Is(err, fault.Denied):
		return "the client was revoked, or the cluster's keys were replaced, or it was rescued or recreated: " + again
	case file.IsLocal():
		return "the cluster's address is a loopback address, which other machines cannot reach: change it with `holdfast up --ceph-addr IP` " +
			"on the cluster's machine, then " + again
	}
	var addresses []string
	for _, a := range file.Addresses() {
		addresses = append(addresses, a.String())
	}
	return "check that the cluster is up, and that this machine can reach " + strings.Join(addresses, ", ") +
		". If the cluster has a new address, " + again
}

// clientAction returns the next step for a fault of the cluster, as seen from a client.
func (f facts) clientAction(code codes.Code) string {
	if code == codes.MonUnreachable {
		return connectAction(*f.client, f.err)
	}
	return "run `holdfast status` on the cluster's machine; if it reports no fault, check the network and the firewall between the machines"
}
