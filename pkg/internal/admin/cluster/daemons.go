package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// EnsureOSD adds an OSD to the OSD map unless it is there, and returns its ID.
func EnsureOSD(ctx context.Context, c cephadmin.Conn, uuid string) (int, error) {
	if err := cephadmin.OSDCreateWithKeys(ctx, c, uuid, nil, nil); err != nil {
		return 0, fmt.Errorf("register a new OSD: %w", err)
	}
	m, err := cephadmin.OSDDump(ctx, c)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(m.OSDs, func(o cephadmin.OSD) bool { return o.UUID == uuid }); i >= 0 {
		return m.OSDs[i].ID, nil
	}
	return 0, fault.New(fault.Unavailable, "the OSD map does not have the new OSD %s yet", uuid)
}

// EnsureMonitorAddresses changes a monitor's addresses in the monitor map, given as [v2:IP:PORT,v1:IP:PORT]. The monitor then restarts
// itself.
func EnsureMonitorAddresses(ctx context.Context, c cephadmin.Conn, id, addresses string) (isChanged bool, err error) {
	quorum, err := cephadmin.QuorumStatus(ctx, c)
	if err != nil {
		return false, err
	}
	if len(quorum.Members) < len(quorum.Map.Monitors) {
		return false, fault.New(fault.Busy, "mon.%s keeps its addresses while a monitor is out of the quorum", id)
	}
	for _, m := range quorum.Map.Monitors {
		if m.ID == id && m.Addresses.String() != addresses {
			return true, cephadmin.MonSetAddresses(ctx, c, id, addresses)
		}
	}
	return false, nil
}

// CheckRegistered returns nil once the monitors know a daemon that was started after the OSD map had the given epoch. A manager or an MDS
// may be a standby.
func CheckRegistered(ctx context.Context, c cephadmin.Conn, r daemon.Ref, epoch int) error {
	var known []string
	var err error
	switch r.Kind {
	case daemon.OSD:
		var m cephadmin.OSDMap
		m, err = cephadmin.OSDDump(ctx, c)
		for _, osd := range m.OSDs {
			if osd.Up == 1 && osd.UpFrom > epoch {
				known = append(known, strconv.Itoa(osd.ID))
			}
		}
	case daemon.Mgr:
		known, err = cephadmin.Managers(ctx, c)
	case daemon.MDS:
		known, err = cephadmin.MetadataServers(ctx, c)
	case daemon.Mon, daemon.RGW:
		return nil
	}
	if err == nil && !slices.Contains(known, r.ID) {
		err = fault.New(fault.Unavailable, "the monitors do not list %s as up", r.Name())
	}
	return err
}

// ExpectNoStandbys stops Ceph from warning when a file system has no standby MDS. Ceph expects one for ever once it has seen one, even
// if the cluster shrinks to one machine.
func ExpectNoStandbys(ctx context.Context, c cephadmin.Conn, filesystem string) error {
	return cephadmin.FSSet(ctx, c, filesystem, "standby_count_wanted", "0")
}
