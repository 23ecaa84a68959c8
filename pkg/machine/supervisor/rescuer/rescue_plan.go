package rescuer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// diagnose decides whether the cluster needs a rescue, and whether the monitors have to be rebuilt.
func (r *rescuer) diagnose(ctx context.Context) (err error) {
	if r.reason, err = r.monitorFault(ctx); err != nil {
		return err
	}
	r.readOSDKeys(ctx)
	if r.rebuild = r.reason != ""; r.rebuild {
		return nil
	}
	switch missing := r.old.MissingParts(r.DataDir); {
	case r.old.Rescue.Interrupted():
		r.reason = "an earlier rescue was interrupted"
	case len(missing) > 0:
		r.reason = "parts of the data directory are missing: " + strings.Join(missing, ", ")
	case len(r.damaged) > 0:
		r.reason = "the store of " + r.damaged[0].Name() + " is unusable"
	case r.providesKeys():
		r.reason = r.KeyFile + " has keys that are missing from the cluster"
	}
	return nil
}

// monitorFault returns the reason why no monitor can be used. If a monitor is usable, it returns "" and replaces the rescuer's OSD map with
// that monitor's map, which may be newer.
func (r *rescuer) monitorFault(ctx context.Context) (string, error) {
	switch {
	case r.old == nil:
		return "the data directory is empty", nil
	case r.old.Rescue.Interrupted() && !r.old.Rescue.KeepsMonitors:
		return "an earlier rescue was interrupted", nil
	}
	config := r.old.Config(r.DataDir)
	if _, err := os.Stat(config.Paths.BootKeyring()); err != nil {
		return "the keys of the monitors are missing", nil //nolint:nilerr // a missing keyring is a finding, not an error
	}
	var newest uint64
	var wrong string
	for _, m := range config.Monitors {
		switch store, err := daemon.Examine(ctx, r.tools.Runner, config.Paths, m.Ref); {
		case err != nil:
			return "", err
		case store.Wrong != "":
			r.damaged = append(r.damaged, m.Ref)
			wrong = cmp.Or(wrong, fmt.Sprintf("the store of %s is unusable: %s", m.Ref.Name(), store.Wrong))
		case r.newestMonitorDir == "" || store.Version > newest:
			r.newestMonitorDir, newest = config.Paths.Data(m.Ref), store.Version
		}
	}
	if r.newestMonitorDir == "" {
		return wrong, nil
	}
	store, epoch := installation.NewestStore(ctx, r.tools.Runner, []string{r.newestMonitorDir}, r.node.Paths.Dir)
	if epoch < uint64(r.osdMap.Epoch) {
		return fmt.Sprintf("the monitors' data is older than the OSDs' data (map epoch %d, but %d on the disks)", epoch, r.osdMap.Epoch), nil
	}
	return "", r.readMap(ctx, store.Dir)
}

// replacedMonitors returns the monitors whose stores the rescue writes.
func (r *rescuer) replacedMonitors() (list []config.Ref) {
	if !r.rebuild {
		return r.damaged
	}
	for _, m := range r.config().Monitors {
		list = append(list, m.Ref)
	}
	return list
}

// checkMovable returns an error if a monitor's directory cannot be renamed.
func (r *rescuer) checkMovable() error {
	for _, m := range r.replacedMonitors() {
		dir := r.config().Paths.Data(m)
		if mounted, _ := mountinfo.Mounted(dir); mounted { // the directory may be missing
			return fault.New(fault.Precondition, "%s is a mount point, but the rescue must replace that directory. Copy its content to another "+
				"place, unmount it, copy the content back, and repeat the command", dir)
		}
	}
	return nil
}

// members returns the OSDs that belong to the cluster.
func (r *rescuer) members() []commands.OSD {
	return slices.DeleteFunc(slices.Clone(r.osdMap.OSDs), commands.OSD.Destroyed)
}

// readable returns the store of one of the cluster's OSDs, if it was found and read.
func (r *rescuer) readable(member commands.OSD) (installation.FoundOSD, bool) {
	i := slices.IndexFunc(r.osds, func(o installation.FoundOSD) bool { return o.UUID == member.UUID && o.State == supervisorapi.OSDFound })
	if i < 0 {
		return installation.FoundOSD{}, false
	}
	return r.osds[i], true
}

// newState returns the cluster.json of the rescued cluster.
func (r *rescuer) newState() (s *installation.State, err error) {
	if r.old == nil {
		s, err = r.stateFromMap()
	} else {
		s, err = r.stateFromOld()
	}
	if err != nil {
		return nil, err
	}
	s.Formed, s.Rescue.KeepsMonitors = true, !r.rebuild
	hasBuckets := slices.ContainsFunc(r.osdMap.Pools, func(p commands.Pool) bool { return p.Name == installation.GatewayPools[0].Name })
	if hasBuckets && s.S3 == nil && preflight.CheckGateway() == nil {
		err = s.AdjustGateway(supervisorapi.Gateway{On: true})
	}
	return s, err
}

// osdState returns the state to record for an OSD. The OSD is handed over to the agent unless the supervisor can start it from a stable
// path.
func (r *rescuer) osdState(member commands.OSD) installation.OSDState {
	state := installation.OSDState{ID: member.ID, UUID: member.UUID}
	switch o, ok := r.readable(member); {
	case ok && o.IsFile():
	case ok && o.IsPlainDisk():
		state.Disk, state.DiskID, state.Taken = o.Stable, installation.Identity(o.Disk), true
	default:
		state.HandedOver = true
	}
	return state
}

func (r *rescuer) stateFromMap() (*installation.State, error) {
	members := r.members()
	i := slices.IndexFunc(members, func(m commands.OSD) bool { _, ok := r.readable(m); return ok })
	if i < 0 {
		return nil, fault.New(fault.Precondition, "all OSDs that were found have been removed from the cluster %s: connect its other disks",
			r.fsid)
	}
	address := cmp.Or(r.CephAddr, localAddress(members[i]))
	s, err := installation.NewClusterState(installation.Options{DataDir: r.DataDir, OSDs: min(len(members), installation.MaxOSDs),
		PortBase: r.PortBase, CephAddr: address})
	if err != nil {
		return nil, err
	}
	s.FSID, s.NodeName, s.OSDs = r.fsid, cmp.Or(hostOf(r.tree, members[i].ID), s.NodeName), nil
	s.Encrypted = installation.IsLoopback(members[i].Addresses.IP()) // the map does not show the setting then, and no client depends on it
	for _, m := range members {
		s.OSDs = append(s.OSDs, r.osdState(m))
		s.Encrypted = s.Encrypted || len(m.Addresses.List) > 0 && installation.LacksV1(m)
	}
	return s, nil
}

// localAddress returns the IP address that an OSD last had, or "" if this machine does not have it.
func localAddress(o commands.OSD) string {
	address, _, _ := strings.Cut(o.Address, "/")
	host, _, _ := net.SplitHostPort(address)
	if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() || listen.CheckPort(host, 0) != nil {
		return ""
	}
	return host
}

// hostOf finds an OSD's host name in the JSON of `ceph osd tree`. Using a different name would move the OSD in CRUSH, which would move its
// data too.
func hostOf(tree []byte, id int) string {
	var crush struct {
		Nodes []struct {
			Name, Type string
			Children   []int
		}
	}
	_ = json.NewDecoder(bytes.NewReader(tree)).Decode(&crush) // on error, the host is unknown
	for _, n := range crush.Nodes {
		if n.Type == "host" && slices.Contains(n.Children, id) {
			return n.Name
		}
	}
	return ""
}

func (r *rescuer) stateFromOld() (*installation.State, error) {
	s := *r.old
	if r.PortBase != 0 && r.PortBase != s.Mons[0].V2 {
		return nil, fault.New(fault.Invalid, "--port-base: the ports of the cluster in %s cannot be changed; omit the flag", r.DataDir)
	}
	if r.CephAddr != "" && r.CephAddr != s.Address {
		if err := s.CheckNewAddress(r.CephAddr); err != nil {
			return nil, err
		}
		s.SetAddress(r.CephAddr)
	}
	if err := listen.CheckPort(s.Address, 0); err != nil {
		return nil, fmt.Errorf("%w: assign this address to the machine, or choose another one with --ceph-addr", err)
	}
	s.OSDs = slices.Clone(s.OSDs)
	for i, was := range s.OSDs {
		// `up` resumes managing the OSD if it is in the cluster and its directory is complete.
		s.OSDs[i].HandedOver = true
		if member, ok := r.osdMap.OSD(was.ID); ok && member.UUID == was.UUID && !member.Destroyed() {
			if now := r.osdState(member); !now.HandedOver {
				s.OSDs[i] = now
			}
		}
	}
	if !s.Rescue.Interrupted() {
		s.Rescue = installation.RescueState{}
		for n := 1; s.Rescue.SetAside == ""; n++ {
			if _, err := os.Lstat(filepath.Join(r.DataDir, installation.AsidePrefix+strconv.Itoa(n))); err != nil {
				s.Rescue.SetAside = installation.AsidePrefix + strconv.Itoa(n)
			}
		}
	}
	return &s, nil
}
