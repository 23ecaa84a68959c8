package web

import (
	"cmp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// hostView is a host with its OSDs.
type hostView struct {
	badge
	Name       string
	Count      int
	Used, Size storage.Bytes
	Cells      []osdCell // empty while the host is collapsed
}

type osdCell struct {
	model.OSD
	badge
	Percent int
}

const (
	maxOpenOSDs     = 200
	nearFullPercent = 85 // Ceph's default nearfull ratio
)

// OSDsHang reports whether a test write does not complete although Ceph reports no cause. Ceph then still lists frozen OSDs as up, because
// no working OSD is left to report them.
func (v disksView) OSDsHang() bool { return v.hasFinding(health.WritesStalled) }

func (v disksView) osdCell(o model.OSD) osdCell {
	cell := osdCell{OSD: o, Percent: percent(o.Used, o.Size)}
	switch {
	case !v.IsCurrent(model.FromCeph):
		cell.badge = v.badge(unknown, "state.unknown")
	case !o.Up:
		cell.badge = v.badge(bad, "osd.down")
	case v.OSDsHang():
		cell.badge = v.badge(unknown, "state.unknown")
	case !o.In:
		cell.badge = v.badge(careful, "osd.out")
	case cell.Percent >= nearFullPercent:
		cell.badge = v.badge(careful, "osd.nearfull")
	default:
		cell.badge = v.badge(fine, "osd.up")
	}
	return cell
}

// Hosts lists the hosts, starting with those that have a down OSD. In a large cluster, only the host in the query shows its OSDs.
func (v disksView) Hosts() (list []hostView) {
	byHost := map[string][]model.OSD{}
	for _, o := range v.OSDs {
		byHost[o.Host] = append(byHost[o.Host], o)
	}
	for name, osds := range byHost {
		host, down := hostView{Name: name, Count: len(osds)}, 0
		for _, o := range osds {
			host.Used, host.Size = host.Used+o.Used, host.Size+o.Size
			if !o.Up {
				down++
			}
			if len(v.OSDs) <= maxOpenOSDs || name == v.Query.Get("host") {
				host.Cells = append(host.Cells, v.osdCell(o))
			}
		}
		switch {
		case !v.IsCurrent(model.FromCeph):
			host.badge = v.badge(unknown, "state.unknown")
		case down > 0:
			host.badge = v.badge(bad, "host.down#", down, len(osds))
		case v.OSDsHang():
			host.badge = v.badge(unknown, "state.unknown")
		default:
			host.badge = v.badge(fine, "host.up#", len(osds))
		}
		list = append(list, host)
	}
	slices.SortFunc(list, func(a, b hostView) int { return cmp.Or(cmp.Compare(a.Tone, b.Tone), cmp.Compare(a.Name, b.Name)) })
	return list
}

// MachineBadge shows the state of a machine. The supervisors report it also without a quorum.
func (v disksView) MachineBadge(state string) badge {
	known, exists := map[string]badge{
		statusapi.MachineUp:          v.badge(fine, "machine.up"),
		statusapi.MachineDown:        v.badge(bad, "machine.down"),
		statusapi.MachineRefusing:    v.badge(bad, "machine.refusing"),
		statusapi.MachineStarting:    v.badge(careful, "machine.starting"),
		statusapi.MachineJoining:     v.badge(careful, "machine.joining"),
		statusapi.MachineWaiting:     v.badge(careful, "machine.waiting"),
		statusapi.MachineMaintenance: v.badge(careful, "machine.maintenance"),
		statusapi.MachineLeaving:     v.badge(careful, "machine.leaving"),
		statusapi.MachineRemoved:     v.badge(careful, "machine.removed"),
	}[state]
	if !exists || v.Lost != "" {
		return v.badge(unknown, "state.unknown")
	}
	return known
}

// balance compares the fullest and the emptiest OSD with the average, in percent.
type balance struct{ Least, Mean, Most int }

// Balance compares the OSDs' usage. It returns nil if fewer than two OSDs report their usage.
func (v disksView) Balance() *balance {
	var used, size storage.Bytes
	var all []int
	for _, o := range v.OSDs {
		if o.In && o.Size > 0 {
			used, size, all = used+o.Used, size+o.Size, append(all, percent(o.Used, o.Size))
		}
	}
	if len(all) < 2 {
		return nil
	}
	return &balance{slices.Min(all), percent(used, size), slices.Max(all)}
}

const maxDaemonsShown = 24

// RunningDaemons counts the daemons that are running.
func (v disksView) RunningDaemons() int {
	return len(slices.DeleteFunc(slices.Clone(v.Daemons), func(d model.Daemon) bool { return !d.Running }))
}

// SortedDaemons lists the daemons, starting with those that are not running.
func (v disksView) SortedDaemons() listOf[model.Daemon] {
	running := func(d model.Daemon) bool { return d.Running }
	stopped := func(d model.Daemon) bool { return !d.Running }
	sorted := append(slices.DeleteFunc(slices.Clone(v.Daemons), running), slices.DeleteFunc(slices.Clone(v.Daemons), stopped)...)
	return firstOf(sorted, maxDaemonsShown)
}

// InMaintenance lists the nodes that the coordinators or the machines' roster have in maintenance, or that wait for it.
func (v disksView) InMaintenance() []model.Maintenance {
	list := slices.DeleteFunc(slices.Clone(v.Maintenance), func(m model.Maintenance) bool { return m.Why == "" })
	for _, m := range cmp.Or(v.Machines, &statusapi.Machines{}).List {
		if (m.State == statusapi.MachineWaiting || m.State == statusapi.MachineMaintenance) &&
			!slices.ContainsFunc(list, func(has model.Maintenance) bool { return has.Node == m.Name }) {
			list = append(list, model.Maintenance{Node: m.Name, Why: v.MachineBadge(m.State).Word})
		}
	}
	return list
}
