package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// EnsureOSD adds an OSD to the OSD map unless it is there, and returns its ID.
func EnsureOSD(ctx context.Context, c commands.Conn, uuid string) (int, error) {
	if err := commands.OSDCreateWithKeys(ctx, c, uuid, nil, nil); err != nil {
		return 0, fmt.Errorf("register a new OSD: %w", err)
	}
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(m.OSDs, func(o commands.OSD) bool { return o.UUID == uuid }); i >= 0 {
		return m.OSDs[i].ID, nil
	}
	return 0, fault.New(fault.Unavailable, "the OSD map does not have the new OSD %s yet", uuid)
}

// EnsureMonitorAddresses changes a monitor's addresses in the monitor map, given as [v2:IP:PORT,v1:IP:PORT]. The monitor then restarts
// itself.
func EnsureMonitorAddresses(ctx context.Context, c commands.Conn, id, addresses string) (isChanged bool, err error) {
	quorum, err := commands.QuorumStatus(ctx, c)
	if err != nil {
		return false, err
	}
	if len(quorum.Members) < len(quorum.Map.Monitors) {
		return false, fault.New(fault.Busy, "mon.%s keeps its addresses while a monitor is out of the quorum", id)
	}
	for _, m := range quorum.Map.Monitors {
		if m.ID == id && m.Addresses.String() != addresses {
			return true, commands.MonSetAddresses(ctx, c, id, addresses)
		}
	}
	return false, nil
}

// CheckRegistered returns nil once the monitors know a daemon that was started after the OSD map had the given epoch. A manager or an MDS
// may be a standby.
func CheckRegistered(ctx context.Context, c commands.Conn, r config.Ref, epoch int) error {
	var known []string
	var err error
	switch r.Kind {
	case config.OSD:
		var m commands.OSDMap
		m, err = commands.OSDDump(ctx, c)
		for _, osd := range m.OSDs {
			if osd.Up == 1 && osd.UpFrom > epoch {
				known = append(known, strconv.Itoa(osd.ID))
			}
		}
	case config.Mgr:
		known, err = commands.Managers(ctx, c)
	case config.MDS:
		known, err = commands.MetadataServers(ctx, c)
	case config.Mon, config.RGW:
		return nil
	}
	if err == nil && !slices.Contains(known, r.ID) {
		err = fault.New(fault.Unavailable, "the monitors do not list %s as up", r.Name())
	}
	return err
}

// ExpectNoStandbys stops Ceph from warning when a file system has no standby MDS. Ceph expects one for ever once it has seen one, even
// if the cluster shrinks to one machine.
func ExpectNoStandbys(ctx context.Context, c commands.Conn, filesystem string) error {
	return commands.FSSet(ctx, c, filesystem, "standby_count_wanted", "0")
}
