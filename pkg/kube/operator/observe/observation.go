package observe

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/devicesets"
)

// Observation is the result of the last attempt to observe a cluster. The zero value means that no attempt has finished yet.
type Observation struct {
	admin.Snapshot

	Err      error // if set, explains why all other fields are empty
	Probe    health.Probe
	Nodes    map[int]string            // each OSD's node, as the agents or Claims report it
	Claims   map[int]devicesets.Record // the OSDs that are on PersistentVolumeClaims
	Buckets  map[string]string         // by node; see BucketOf
	Agents   AgentReports
	Versions string // the Ceph versions that the daemons run
	// Usable and Used are the cluster's capacity and its stored data, both before replication. Zero means unknown.
	Usable, Used storage.Bytes
	// Unready is the result of findUnreadyOSDs. The observer leaves it empty.
	Unready []string
	// Stalls is that of admin.Evidence. The observer leaves it empty.
	Stalls string
}

// AgentReports holds the reports that the agents stored in the monitors about disks that are not OSDs.
type AgentReports struct {
	Nodes      int      // the number of nodes that have reported
	Preparing  []string // the node of each disk that is becoming an OSD
	Left       []v1alpha1.DiskLeft
	Unselected []BlankDisk // blank disks that the agents do not take without an approval
}

// Attempted reports whether an attempt to observe the cluster has finished.
func (o Observation) Attempted() bool { return o.Err != nil || !o.At.IsZero() }

// HasQuorum is false if the monitors have not responded.
func (o Observation) HasQuorum() bool { return len(o.Status.Quorum) > 0 }

// TotalOSDs includes the OSDs that are down or have never started.
func (o Observation) TotalOSDs() int { return len(o.OSDMap.OSDs) }

// WorkingOSDs counts the OSDs that are up, and whose pods are ready.
func (o Observation) WorkingOSDs() int { return o.UpOSDs() - len(o.Unready) }

// StartedOSDs counts the OSDs that have ever been up.
func (o Observation) StartedOSDs() int {
	return len(slices.DeleteFunc(slices.Clone(o.OSDMap.OSDs), commands.OSD.NeverStarted))
}

// BucketOf returns a node's host in the CRUSH map. It has the node's name, unless the cluster was taken over from Rook.
func (o Observation) BucketOf(node string) string { return cmp.Or(o.Buckets[node], node) }

// CrushHosts returns a new map with each OSD's CRUSH host, which is that of its node unless the OSD is on a claim.
func (o Observation) CrushHosts() map[int]string {
	hosts := map[int]string{}
	maps.Copy(hosts, o.Nodes)
	for id, node := range o.DiskNodes() {
		hosts[id] = o.BucketOf(node)
	}
	for id, claim := range o.Claims {
		if claim.Host != "" {
			hosts[id] = claim.Host
		}
	}
	return hosts
}

// DiskNodes returns a new map with the nodes of the OSDs that agents manage.
func (o Observation) DiskNodes() map[int]string {
	nodes := maps.Clone(o.Nodes)
	maps.DeleteFunc(nodes, func(id int, _ string) bool { return o.Claims[id].UUID != "" })
	return nodes
}

// IsUnused reports whether an OSD is down, and no data depends on it: it is out, or has never started.
func (o Observation) IsUnused(osdID string) bool {
	return slices.ContainsFunc(o.OSDMap.OSDs, func(one commands.OSD) bool {
		return strconv.Itoa(one.ID) == osdID && one.Up == 0 && !one.Missing()
	})
}

// differs reports whether the two observations differ in a way that could change the status or a decision. Counters that affect neither are
// ignored.
func (o Observation) differs(other Observation) bool {
	relevant := func(o Observation) []any {
		return []any{
			fmt.Sprint(o.Err), o.Status.Quorum, o.State(), o.TotalOSDs(), o.DownOSDs(), o.Nodes, o.Claims, o.Agents, o.Versions,
			o.Usable.String(), o.Used.String(), admin.Evidence{Snapshot: o.Snapshot, Probe: o.Probe}.Report(),
		}
	}
	return !reflect.DeepEqual(relevant(o), relevant(other))
}

// agentsPrefix is the common start of the agents' keys in the monitors' store: osd.HostsPrefix and osd.LeftPrefix.
const agentsPrefix = "holdfast/"

// Take takes a snapshot of a cluster, and adds the agents' reports, the versions and the capacity.
func Take(ctx context.Context, c ceph.Cluster, snapshots *admin.Observer) (o Observation, err error) {
	if o.Snapshot, err = snapshots.Observe(ctx, c); err != nil {
		return Observation{}, err
	}
	stored, err := commands.ConfigKeyDump(ctx, c, agentsPrefix)
	if err != nil {
		return Observation{}, err
	}
	running, err := admin.RunningVersions(ctx, c)
	if err != nil {
		return Observation{}, err
	}
	o.Agents, o.Versions = parseAgentReports(stored), running.String()
	o.locateOSDs(stored)
	if o.Copies.Footprint != nil {
		o.Usable, o.Used = capacity(o.Copies.Footprint, o.Pools, o.Usage, o.CrushHosts())
	}
	return o, nil
}

// TakeDaemons reads only what LiveDaemon needs. It does not wait for a manager.
func TakeDaemons(ctx context.Context, c ceph.Cluster) (o Observation, err error) {
	if o.Status, err = commands.GetStatus(ctx, c); err != nil {
		return o, err
	}
	if o.OSDMap, err = commands.OSDDump(ctx, c); err != nil {
		return o, err
	}
	stored, err := commands.ConfigKeyDump(ctx, c, agentsPrefix)
	o.locateOSDs(stored)
	return o, err
}

func (o *Observation) locateOSDs(stored map[string]string) {
	o.Nodes, o.Claims, o.Buckets = map[int]string{}, devicesets.ParseRecords(stored, o.OSDMap.OSDs), map[string]string{}
	for key, bucket := range stored {
		if node, isBucket := strings.CutPrefix(key, osd.BucketsPrefix); isBucket {
			o.Buckets[node] = bucket
		}
	}
	for _, one := range o.OSDMap.OSDs {
		node := stored[osd.HostsPrefix+strconv.Itoa(one.ID)]
		if claim, isOnClaim := o.Claims[one.ID]; isOnClaim {
			node = claim.Node
			if one.Up == 1 && !admin.IsClaimHost(o.Copies.Hosts[one.ID]) { // the record may lag behind a move
				node = cmp.Or(o.Copies.Hosts[one.ID], node)
			}
		}
		if node != "" {
			o.Nodes[one.ID] = node
		}
	}
}

// LiveDaemon names an OSD or a monitor on a node that Ceph considers up, or returns "".
func (o Observation) LiveDaemon(node string, monitors []daemon.Monitor) string {
	for _, osd := range slices.Sorted(maps.Keys(o.Nodes)) {
		if o.Nodes[osd] == node && !slices.Contains(o.DownOSDs(), osd) {
			return fmt.Sprintf("osd.%d", osd)
		}
	}
	for _, m := range monitors {
		if m.Node == node && slices.Contains(o.Status.Quorum, m.ID) {
			return "mon." + m.ID
		}
	}
	return ""
}

// maxDisksLeft limits the number of entries in a cluster's status.disksLeft.
const maxDisksLeft = 100

func parseAgentReports(stored map[string]string) (r AgentReports) {
	var mounted []v1alpha1.DiskLeft
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		node, ok := strings.CutPrefix(key, osd.LeftPrefix)
		var disks []osd.Left
		if !ok || json.Unmarshal([]byte(stored[key]), &disks) != nil {
			continue
		}
		r.Nodes++
		for _, d := range disks {
			if d.Pending {
				r.Preparing = append(r.Preparing, node)
				continue
			}
			if d.Unselected {
				r.Unselected = append(r.Unselected, BlankDisk{Node: node, ID: d.ID, Name: d.Disk, Matches: d.NeedsApproval})
			}
			into := &r.Left
			// Sort mounted disks last, because the first disk is shown as the reason why there are no OSDs.
			if d.Mounted {
				into = &mounted
			}
			*into = append(*into, v1alpha1.DiskLeft{Node: node, Disk: d.Disk, Size: d.Size, Serial: d.Serial, Why: d.Why})
		}
	}
	r.Left = append(r.Left, mounted...)
	r.Left = r.Left[:min(len(r.Left), maxDisksLeft)]
	return r
}

// BlankDisk is a blank disk that an agent does not take without an approval.
type BlankDisk struct {
	Node    string
	ID      storage.DiskID
	Name    string // the disk's kernel name
	Matches bool   // see disk.Wanted.NeedsApproval
}

// Key returns the disk's entry in status.disksApproved.
func (d BlankDisk) Key() string { return d.Node + "/" + string(d.ID) }
