package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// diskView holds the data that the page shows for a disk in its bay.
type diskView struct {
	agentapi.Disk
	badge
	Node  string
	Title string // the user's name for the disk, or else the text on its label
	Use   string
	Kind  string // osd, stack, retired, free or other
}

// Settings returns the settings that the disk's form shows.
func (d diskView) Settings() model.Settings { return model.DiskSettings(d.Disk) }

// URL returns the disk's page. A disk without an ID is found by its kernel name.
func (d diskView) URL() string {
	return link("disk", "node", d.Node, "id", cmp.Or(string(d.ID), d.Device))
}

func diskTitle(d agentapi.Disk) string {
	return cmp.Or(d.Label, d.Serial, string(d.ID), d.Path, d.Device)
}

func (v disksView) hasDownOSD(d agentapi.Disk) bool {
	return len(d.OSDs) > 0 && v.IsCurrent(model.FromCeph) &&
		slices.ContainsFunc(v.OSDs, func(o model.OSD) bool { return !o.Up && slices.Contains(d.OSDs, o.ID) })
}

func (v disksView) diskTone(n agentapi.Node, d agentapi.Disk) (tone, key string) {
	switch {
	case !n.SilentSince.IsZero():
		return unknown, "disk.unknown"
	case d.Retired:
		return neutral, "disk.retired"
	case d.Missing:
		return bad, "disk.missing"
	case d.Dead:
		return bad, "disk.dead"
	case d.Health == smart.Failing:
		return bad, "disk.failing"
	case v.hasDownOSD(d):
		return bad, "disk.osd-down"
	case d.Health == smart.Worn:
		return careful, "disk.worn"
	case d.Health == smart.Good:
		return fine, "disk.good"
	case d.Health == smart.Asleep:
		return neutral, "disk.asleep"
	}
	return unknown, "disk.no-smart"
}

func (v disksView) diskView(n agentapi.Node, d agentapi.Disk) diskView {
	shown := diskView{Disk: d, badge: v.badge(v.diskTone(n, d)), Node: n.Name, Title: diskTitle(d)}
	switch {
	case d.Stack != "":
		shown.Kind, shown.Use = "stack", v.language.text("use.stack", d.Stack)
	case len(d.OSDs) > 0:
		var names []string
		for _, id := range d.OSDs {
			names = append(names, fmt.Sprintf("osd.%d", id))
		}
		shown.Kind, shown.Use = "osd", strings.Join(names, ", ")
	case d.Retired:
		shown.Kind, shown.Use = "retired", v.language.text("use.retired")
	case d.Free():
		shown.Kind, shown.Use = "free", v.language.text("use.free")
	default:
		shown.Kind, shown.Use = "other", v.language.text("use.other")
	}
	return shown
}

// chassis is a node with its disks. A collapsed chassis lists only the disks that need attention.
type chassis struct {
	agentapi.Node
	Bays      []diskView
	Collapsed bool
	Count     int
	Free      int
}

const (
	maxOpenDisks     = 48 // with more disks, each node is one row until it is opened
	maxCollapsedBays = 12 // the limit for all collapsed nodes together
)

// Chassis returns the node in the query, or else all nodes.
func (v disksView) Chassis() (list []chassis) {
	opened, total, budget := v.Query.Get("node"), 0, maxCollapsedBays
	for _, n := range v.Nodes {
		total += len(n.Disks)
	}
	for _, n := range v.Nodes {
		if opened != "" && n.Name != opened {
			continue
		}
		c := chassis{Node: n, Collapsed: opened == "" && total > maxOpenDisks && len(v.Nodes) > 1, Count: len(n.Disks)}
		for _, d := range sortedDisks(n) {
			if d.Free() {
				c.Free++
			}
			if tone, _ := v.diskTone(n, d); !c.Collapsed || (tone == bad || tone == careful) && budget > 0 {
				c.Bays, budget = append(c.Bays, v.diskView(n, d)), budget-1
			}
		}
		list = append(list, c)
	}
	return list
}

// sortedDisks orders a node's disks by bay, with "2" before "10".
func sortedDisks(n agentapi.Node) []agentapi.Disk {
	return slices.SortedStableFunc(slices.Values(n.Disks), func(a, b agentapi.Disk) int {
		return cmp.Or(cmp.Compare(len(a.Bay), len(b.Bay)), cmp.Compare(a.Bay, b.Bay), cmp.Compare(a.Path, b.Path))
	})
}

// diskPage is the page of one disk.
type diskPage struct {
	diskView
	Host agentapi.Node
	// Others lists the node's other free disks.
	Others []diskView
	Plans  listOf[planView] // the unfinished plans that add or remove the disk
}

// Disk returns the disk in the query, or nil.
func (v disksView) Disk() *diskPage {
	n, _ := v.Node(v.Query.Get("node"))
	id := v.Query.Get("id")
	i := slices.IndexFunc(n.Disks, func(d agentapi.Disk) bool { return id != "" && cmp.Or(string(d.ID), d.Device) == id })
	if i < 0 {
		return nil
	}
	page := &diskPage{diskView: v.diskView(n, n.Disks[i]), Host: n}
	for _, d := range sortedDisks(n) {
		if d.Free() && d.ID != page.ID {
			page.Others = append(page.Others, v.diskView(n, d))
		}
	}
	for _, p := range v.Plans {
		if !p.Over && p.Node == n.Name && v.concernsDisk(p, page.Disk) {
			page.Plans.Items = append(page.Plans.Items, v.PlansView().planView(p))
		}
	}
	return page
}

// concernsDisk reports whether a plan adds or removes a disk, or replaces its OSD.
func (v disksView) concernsDisk(p agentapi.PlanReport, d agentapi.Disk) bool {
	return slices.ContainsFunc(d.OSDs, func(id int) bool { return p.Subject == fmt.Sprint("osd ", id) }) ||
		slices.ContainsFunc(v.Stakes(p), func(s model.Stake) bool { return string(s.ID) == string(d.ID) })
}

// CanReplace reports whether the page has a form that replaces the disk.
func (v disksView) CanReplace(d diskView) bool {
	return v.CanChange() && (d.Stack != "" || len(d.OSDs) == 1 && v.Namespace == "")
}

// RecoveryPercent returns the part of the data that has all its copies in place.
func (v disksView) RecoveryPercent() int { return 100 * v.Recovery.Clean / max(1, v.Recovery.PGs) }

// Shown returns the disk as its bay shows it.
func (p *diskPage) Shown() diskView { return p.diskView }
