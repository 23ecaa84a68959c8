package web

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// bar is a horizontal bar whose parts add up to its whole width.
type bar struct {
	Title string
	Parts []barPart
	// Mark is the position of a vertical line in percent, or 0.
	Mark float64
}

type barPart struct {
	Class    string
	Name     string
	Size     storage.Bytes
	X, Width float64 // in percent
}

func newBar(title string, parts ...barPart) bar {
	var total storage.Bytes
	for _, p := range parts {
		total += p.Size
	}
	x := 0.0
	for i, p := range parts {
		parts[i].X, parts[i].Width = x, 100*float64(p.Size)/float64(max(total, 1))
		x += parts[i].Width
	}
	return bar{Title: title, Parts: parts}
}

// SpaceBar returns a bar that divides the raw capacity into its parts. The bar's mark shows the size that the volumes may grow to.
func (v volumesView) SpaceBar() bar {
	s, t := v.Space(), v.language.text
	b := newBar(t("space.picture", s.Stored, s.Available),
		barPart{Class: "stored", Name: t("space.stored"), Size: s.Stored},
		barPart{Class: "available", Name: t("space.available"), Size: s.Available},
		barPart{Class: "copies", Name: t("space.copies"), Size: s.Copies},
		barPart{Class: "unusable", Name: t("space.unusable"), Size: s.Unusable})
	b.Mark = min(99.7, 100*float64(min(s.Promised, v.Usable()))/float64(max(v.Raw, 1)))
	return b
}

// Usable returns the total amount of data that the cluster can store.
func (v volumesView) Usable() storage.Bytes {
	s := v.Space()
	return s.Stored + s.Available
}

// Overcommitted reports whether the volumes cannot all be filled.
func (v volumesView) Overcommitted() bool { return v.Space().Promised > v.Usable() }

type poolView struct {
	model.Pool
	Total      storage.Bytes
	Protection badge
}

// DataPools returns the pools with users' data.
func (v volumesView) DataPools() (list []poolView) {
	for _, p := range v.Pools {
		if p.Internal() {
			continue
		}
		shown := poolView{Pool: p, Total: p.Stored + p.Available, Protection: v.badge(neutral, "pool.copies#", p.Size)}
		switch {
		case p.Full:
			shown.Protection = v.badge(bad, "pool.full")
		case p.Data > 1:
			shown.Protection = v.badge(neutral, "pool.erasure", p.Data, p.Size-p.Data)
		case p.Size == 1:
			shown.Protection.Tone = careful
		}
		list = append(list, shown)
	}
	return list
}

type stackView struct {
	agentapi.Stack
	badge
	Node string
	host agentapi.Node
	view *view
}

func (s stackView) Picture() columns {
	return s.view.DisksView().columns(s.Layout, s.host, largestDisk(s.Layout), nil)
}

func (v volumesView) Stacks() (list []stackView) {
	for _, n := range v.Nodes {
		for _, s := range n.Stacks {
			shown := stackView{Stack: s, Node: n.Name, host: n, view: v.view}
			changing := slices.ContainsFunc(v.Plans, func(p agentapi.PlanReport) bool { return p.ID == s.Plan && p.Phase.Moves() })
			switch {
			case !n.SilentSince.IsZero():
				shown.badge = v.badge(unknown, "state.unknown")
			case changing && s.Survives < 0:
				shown.badge = v.badge(busy, "stack.changing")
			case s.Survives < 0:
				shown.badge = v.badge(bad, "stack.down")
			case s.Degraded && !changing:
				shown.badge = v.badge(bad, "stack.degraded#", s.Survives)
			case s.Survives == 0:
				shown.badge = v.badge(careful, "stack.unprotected")
			case slices.ContainsFunc(n.Disks, func(d agentapi.Disk) bool { return d.Stack == s.Name && d.Health == smart.Failing }):
				shown.badge = v.badge(bad, "stack.failing")
			case changing:
				shown.badge = v.badge(busy, "stack.changing-survives#", s.Survives)
			default:
				shown.badge = v.badge(fine, "finding.spare#", s.Survives)
			}
			list = append(list, shown)
		}
	}
	return list
}

func volumeTitle(v model.Volume) string { return cmp.Or(v.Claim, v.Name) }

// Volumes lists the volumes, starting with those that have a fault.
func (v volumesView) Volumes() listOf[model.Volume] {
	list := slices.Clone(matching(v.view, v.Storage.Volumes, func(x model.Volume) string { return x.Claim + " " + x.Name }))
	slices.SortFunc(list, func(a, b model.Volume) int {
		return cmp.Or(cmp.Compare(min(len(b.Fault), 1), min(len(a.Fault), 1)), cmp.Compare(volumeTitle(a), volumeTitle(b)))
	})
	return pageOf(v.view, "volumes", list, listBytes/2, volumeRowBytes)
}

func volumeRowBytes(x model.Volume) int {
	return 200 + escapedLength(url.QueryEscape(x.LinkID())+volumeTitle(x)+x.Fault+strings.Join(x.Mounts, ", "))
}

// Volume returns the volume in the query, or nil.
func (v *view) Volume() *model.Volume { return v.findVolume(v.Query.Get("id")) }

func (v *view) findVolume(id string) *model.Volume {
	if i := slices.IndexFunc(v.Storage.Volumes, func(x model.Volume) bool { return x.HasID(id) }); i >= 0 {
		return &v.Storage.Volumes[i]
	}
	return nil
}

// UnitOf returns the unit in which the page shows a size, limited to the units of the forms.
func (volumesView) UnitOf(size storage.Bytes) string {
	switch {
	case size < storage.GiB:
		return "MiB"
	case size < storage.TiB:
		return "GiB"
	}
	return "TiB"
}

// Snapshots lists the newest snapshots first, and those of backups last. On a volume's page, it lists only that volume's.
func (v volumesView) Snapshots() listOf[model.Snapshot] {
	list := slices.Clone(matching(v.view, v.Storage.Snapshots, func(s model.Snapshot) string {
		return s.Name + " " + s.Volume +
			s.FormerVolume
	}))
	if of := v.Volume(); of != nil {
		list = slices.DeleteFunc(list, func(s model.Snapshot) bool {
			return s.Volume != of.Name && s.Volume != volumeTitle(*of) || s.ID != "" && s.Shared != of.Shared
		})
	}
	rank := map[bool]int{true: 1}
	slices.SortStableFunc(list, func(a, b model.Snapshot) int {
		return cmp.Or(rank[a.ForBackups]-rank[b.ForBackups], b.Created.Compare(a.Created))
	})
	return pageOf(v.view, "snapshots", list, listBytes/2, func(s model.Snapshot) int {
		return max(listBytes/2/maxSnapshotRows, 350+100*rank[s.ForBackups]+3*len(url.QueryEscape(s.ID))+escapedLength(s.Name+s.Volume+s.FormerVolume))
	})
}

const maxSnapshotRows = 15

// Tabs lists the parts of a volume's page.
func (v volumesView) Tabs() []string {
	if v.Namespace != "" || !v.CanManage() {
		return []string{"snapshots", "backups", "manage"}
	}
	return []string{"snapshots", "backups", "schedule", "manage"}
}

// Tab returns the chosen part.
func (v volumesView) Tab() string {
	if tab := v.Query.Get("tab"); slices.Contains(v.Tabs(), tab) {
		return tab
	}
	return v.Tabs()[0]
}

// InTab returns the class of a part's cards. The other parts are hidden on the screen, but printed.
func (v volumesView) InTab(name string) string {
	if name == v.Tab() {
		return ""
	}
	return " other-tab"
}

// ProtectionBadge summarizes the backups of the volume's page by their worst state.
func (v volumesView) ProtectionBadge() badge {
	rows := v.BackupsView().Backups().Items
	if !v.BackupsView().KnowsBackups() {
		return v.badge(unknown, "state.unknown")
	}
	if i := slices.IndexFunc(rows, func(r backupRow) bool { return cmp.Or(r.Backups, noRule) != noRule }); i >= 0 {
		return rows[i].Badge
	}
	if len(rows) > 0 {
		return rows[0].Badge
	}
	return v.badge(careful, "backup.missing")
}

func (v volumesView) Buckets() listOf[model.Bucket] {
	return firstOf(matching(v.view, v.Storage.Buckets, func(b model.Bucket) string { return b.Name }), maxRows/2)
}

// CommandLine returns a `holdfast` command for the user to copy.
func (v volumesView) CommandLine(words ...any) string {
	var line []string
	for _, w := range words {
		line = append(line, fmt.Sprint(w))
	}
	return v.Command + " " + shell.Join(line...)
}
