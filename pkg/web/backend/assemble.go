package backend

import (
	"cmp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func unknownStatus() statusapi.Status {
	return statusapi.Status{Health: health.Unknown, Verdict: health.Summarize(health.Unwatched(), "")}
}

// addSnapshot adds Ceph's figures.
func addSnapshot(o *model.Overview, seen admin.Snapshot) {
	facts := seen.Facts(health.ProbeOmitted)
	o.Raw, o.RawUsed, o.Quorum = storage.Bytes(seen.Status.PGMap.Total), storage.Bytes(seen.Status.PGMap.Used), seen.Status.Quorum
	for _, osd := range facts.OSDs {
		usage := seen.Usage[osd.ID]
		o.OSDs = append(o.OSDs, model.OSD{
			ID: osd.ID, Host: osd.Host, Up: osd.Up, In: osd.In,
			Used: storage.Bytes(usage.Used) * storage.KiB, Size: storage.Bytes(usage.KB) * storage.KiB,
		})
	}
	o.Recovery = recoveryOf(seen.Status.PGMap, seen.OSDMap.Flags...)
	for _, p := range seen.Pools {
		data := 1
		if i := slices.IndexFunc(facts.Pools, func(f health.Pool) bool { return f.Name == p.Name }); i >= 0 {
			data = max(1, facts.Pools[i].Data)
		}
		o.Pools = append(o.Pools, model.Pool{
			Name: p.Name, Size: p.Size, Data: data, Stored: p.Stored, Available: p.MaxAvail, Full: p.Full, Uses: p.Applications,
		})
	}
}

// recoveryOf returns nil unless a PG is being copied, or waits for that.
func recoveryOf(pgs commands.PGSummary, flags ...string) *model.Recovery {
	if pgs.Count(pgstate.State.Copying) == 0 {
		return nil
	}
	r := &model.Recovery{Clean: pgs.Count(pgstate.State.Clean), PGs: pgs.PGs, Rate: storage.Bytes(pgs.RecoveringBytes)}
	for _, flag := range flags {
		if pgs.Count(func(s pgstate.State) bool { return slices.Contains(s.StoppedBy(), flag) }) > 0 {
			r.StoppedBy = flag
		}
	}
	return r
}

// hasMoved reports whether a disk is missing only because its OSD now runs on another machine.
func hasMoved(o *model.Overview, d agentapi.Disk) bool {
	return d.Missing && d.Stack == "" && !slices.ContainsFunc(o.OSDs, func(osd model.OSD) bool {
		return !osd.Up && slices.Contains(d.OSDs, osd.ID)
	})
}

// addNodes adds the agents' reports to the overview, and the cluster's status including the agents' health checks.
func addNodes(o *model.Overview, nodes []agentapi.Node, status statusapi.Status) {
	status.Checks = slices.Clone(status.Checks)
	current := o.Source(model.FromAgents)
	for _, n := range nodes {
		if !current.Current() && n.SilentSince.IsZero() {
			n.SilentSince = current.At
		}
		for _, c := range n.Checks {
			if len(nodes) > 1 {
				c.Message = n.Name + ": " + c.Message
			}
			if !slices.ContainsFunc(status.Checks, func(has health.Check) bool { return has.Code == c.Code && has.Message == c.Message }) {
				status.AddCheck(c)
			}
		}
		o.Plans = append(o.Plans, n.Plans...)
		n.Plans, n.Checks, n.Disks = nil, nil, slices.DeleteFunc(slices.Clone(n.Disks), func(d agentapi.Disk) bool { return hasMoved(o, d) })
		o.Nodes = append(o.Nodes, n)
	}
	slices.SortFunc(o.Nodes, func(a, b agentapi.Node) int { return cmp.Compare(a.Name, b.Name) })
	o.Health, o.Verdict, o.Checks, o.Machines = status.Health, status.Verdict, status.Checks, status.Machines
	o.Protected, o.Mirrors, o.MirrorPeers = withoutReplaced(status.Protected, o.Storage.Volumes), status.Mirrors, status.MirrorPeers
}

// withoutReplaced omits the rows of deleted volumes whose names are in use again.
func withoutReplaced(rows []statusapi.Protected, volumes []model.Volume) []statusapi.Protected {
	type key struct {
		name   string
		shared bool
	}
	lineages := map[key]string{}
	for _, v := range volumes {
		lineages[key{v.Name, v.Shared}] = v.Lineage
	}
	return slices.DeleteFunc(slices.Clone(rows), func(p statusapi.Protected) bool {
		present := lineages[key{p.Volume, p.Type == "cephfs"}]
		return p.Lineage != "" && p.Bucket == "" && present != "" && present != p.Volume+"."+p.Lineage
	})
}

// restrictApprovals prevents the web page from approving an OSD's deletion if the plan has no disk whose serial number the user would
// have to type. Such a plan must be approved on the command line.
func restrictApprovals(o *model.Overview) {
	for i, p := range o.Plans {
		if p.Body != nil && len(o.Stakes(p)) == 0 && osd.Purges(*p.Body) {
			o.Plans[i].Approval = "this plan deletes an OSD: run `" + o.Command + " plan approve " + shell.Quote(string(p.ID)) + "`"
		}
	}
}
