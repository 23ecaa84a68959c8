package web

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// This file has example clusters in the states that the page must show. The real planners compute their layouts, plans and verdicts.

const hostileName = `<i>사진</i>`

var errLost = errors.New("the supervisor does not respond (connection refused)")

// example is a state of the gallery. If lost is set, the backend stops responding after the first overview.
type example struct {
	name string
	model.Overview
	lost bool
}

func examples(t testing.TB) []example {
	old := fineCluster(t)
	old.Health, old.Verdict = health.Unknown, health.Summarize(health.Unwatched(), "")
	old.Checks = []health.Check{{
		Code: string(codes.MonUnreachable), Severity: health.Unknown, Message: "the monitors do not respond",
		Action: "wait for the monitors to come up; read /var/lib/holdfast/log/mon.a.log",
	}}
	old.Sources[0] = model.Source{Kind: model.FromCeph, At: time.Now().Add(-time.Hour), Error: "the monitors do not respond"}
	empty := model.Overview{
		Name: "nas-1", Command: "holdfast", Health: health.OK, Sources: currentSources(),
		Verdict: health.Summarize(health.Of(health.Facts{Known: true, Probe: health.ProbeMissing}), ""),
	}
	return []example{
		{name: "fine", Overview: fineCluster(t)},
		{name: "failing", Overview: failingCluster(t)},
		{name: "dead", Overview: deadDiskCluster(t)},
		{name: "full", Overview: fullCluster(t)},
		{name: "proposed", Overview: withGrowth(t, plan.Proposed)},
		{name: "growing", Overview: withGrowth(t, plan.Running)},
		{name: "protected", Overview: protectedCluster(t)},
		{name: "member", Overview: memberCluster(t)},
		{name: "old", Overview: old},
		{name: "lost", Overview: withGrowth(t, plan.Running), lost: true},
		{name: "empty", Overview: empty},
		{name: "absent", Overview: model.Overview{Command: "holdfast", Absent: true, Health: health.Unknown}},
		{name: "large", Overview: largeCluster(t, 1000)},
		{name: "crowded", Overview: crowdedCluster(t)},
	}
}

func currentSources() (list []model.Source) {
	for _, kind := range []model.SourceKind{model.FromCeph, model.FromAgents, model.FromCoordinators, model.FromVolumes} {
		list = append(list, model.Source{Kind: kind, At: time.Now()})
	}
	return list
}

func exampleDisk(bay int, serial string, terabytes storage.Bytes) agentapi.Disk {
	return agentapi.Disk{
		ID: storage.DiskID("serial." + serial), Device: "sd" + string(rune('a'+bay%26)), Serial: serial, Model: "Example NAS HDD",
		Bay: fmt.Sprint("Slot ", bay), Size: terabytes * layout.TB, Health: smart.Good, Temperature: 33 + int64(bay%5), Hours: 9120,
		Reasons: []string{"it is in use"},
	}
}

func verdictOf(o *model.Overview, pgs ...health.PGs) health.Summary {
	facts := health.Facts{Known: true, Probe: health.ProbeWritten, PGs: pgs}
	facts.Pools = []health.Pool{{Name: "rbd", Size: o.Pools[0].Size, MinSize: o.Pools[0].Size - 1, Data: 1}}
	for _, osd := range o.OSDs {
		facts.OSDs = append(facts.OSDs, health.OSD{ID: osd.ID, Host: osd.Host, Up: osd.Up, In: osd.In})
	}
	for _, c := range o.Checks {
		facts.Codes = append(facts.Codes, codes.Code(c.Code))
	}
	return health.Summarize(health.Of(facts), "")
}

func mediaStack(t testing.TB) stack.Stack {
	disks := []layout.Disk{{ID: "serial.WD-A1K47", Size: 4 * layout.TB}, {ID: "serial.WD-B2M81", Size: 8 * layout.TB}}
	s, _, err := stack.New("media", "0a0a0a0a-1111-4222-8333-444444444444", disks, layout.Policy{Tolerance: 1, Reserve: layout.DefaultReserve},
		stack.Volume{FileSystem: "ext4", MountPoint: "/srv/media"}, syncRate)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func fineCluster(t testing.TB) model.Overview {
	now, media := time.Now(), mediaStack(t)
	node := agentapi.Node{Name: "nas-1", Disks: []agentapi.Disk{
		exampleDisk(1, "WD-A1K47", 4), exampleDisk(2, "WD-B2M81", 8), exampleDisk(3, "ZA-30C19", 8), exampleDisk(4, "ZA-41F52", 8),
		exampleDisk(5, "ZA-57H03", 8), exampleDisk(6, "WD-D4T26", 8),
	}, Stacks: []agentapi.Stack{{
		Name: "media", Layout: media.Layout, Capacity: media.Capacity(), Survives: 1, Mount: "/srv/media",
		Used: 2900 * storage.GiB, Size: 3660 * storage.GiB,
	}}}
	node.Disks[0].Stack, node.Disks[1].Stack, node.Disks[5].Reasons, node.Disks[5].Hours = "media", "media", nil, 2
	o := model.Overview{
		Name: "nas-1", FSID: "7c1e52a4-9b0d-4f6e-8a31-5d2c9e7b40f8", Command: "holdfast", Sources: currentSources(), Health: health.OK,
		Raw: 24 * layout.TB, RawUsed: 8100 * storage.GiB, FullInDays: 94, Quorum: []string{"a"},
		Pools: []model.Pool{
			{Name: "rbd", Size: 3, Data: 1, Stored: 1900 * storage.GiB, Available: 4300 * storage.GiB, Uses: []string{"rbd"}},
			{Name: "cephfs-data", Size: 3, Data: 1, Stored: 780 * storage.GiB, Available: 4300 * storage.GiB, Uses: []string{"cephfs"}},
			{Name: ".holdfast", Size: 3, Data: 1, Stored: storage.MiB},
		},
		Storage: model.Storage{
			Volumes: []model.Volume{
				{ID: "v1", Name: "postgres", Size: 500 * storage.GiB, Used: 212 * storage.GiB, Mounts: []string{"/var/lib/postgresql"}},
				{ID: "v2", Name: "photos", Shared: true, Size: 2 * storage.TiB, Used: 780 * storage.GiB, Mounts: []string{"/srv/photos"}},
				{ID: "v3", Name: "vm-images", Size: 2 * storage.TiB},
			},
			Snapshots: []model.Snapshot{{Name: "before-upgrade", Volume: "postgres", Size: 500 * storage.GiB, Created: now.Add(-50 * time.Hour)}},
			Buckets:   []model.Bucket{{Name: "backups", Size: 12 * storage.GiB, Objects: 3120}},
		},
		Events: []model.Event{
			{At: now.Add(-time.Hour), Kind: model.EventUser, Who: "admin", Text: "expanded volume photos to 2 TiB"},
			{At: now.Add(-30 * time.Hour), Kind: model.EventCleared, Code: string(codes.OSDDown), Text: "1 osds down"},
			{At: now.Add(-31 * time.Hour), Kind: model.EventRaised, Code: string(codes.OSDDown), Text: "1 osds down"},
		},
		Targets: []model.Target{{Name: "mail", Kind: "mail", To: "admin@example.org", Delivered: now.Add(-30 * time.Hour)}},
	}
	for _, name := range []string{"mon.a", "mgr.x", "mds.a", "csi", "agent"} {
		o.Daemons = append(o.Daemons, model.Daemon{Name: name, Running: true})
	}
	for id := range 3 {
		node.Disks[2+id].OSDs = []int{id}
		o.OSDs = append(o.OSDs, model.OSD{ID: id, Host: "nas-1", Up: true, In: true, Used: o.RawUsed / 3, Size: 8 * layout.TB})
	}
	o.Nodes, o.Verdict = []agentapi.Node{node}, verdictOf(&o, health.PGs{State: "active+clean", Count: 128})
	return o
}

func failingCluster(t testing.TB) model.Overview {
	o := fineCluster(t)
	disk := &o.Nodes[0].Disks[0]
	disk.Health, disk.Concerns = smart.Failing, []string{"31 sectors cannot be read"}
	o.Nodes[0].Disks[5].Reasons = []string{"it contains an ntfs file system " + hostileName}
	o.Nodes[0].Disks = append(o.Nodes[0].Disks, exampleDisk(7, "WD-E5P90", 8))
	o.Nodes[0].Disks[6].Reasons = nil
	o.OSDs[1].Up, o.Health = false, health.Err
	o.Storage.Volumes[2].Name, o.Storage.Volumes[2].Fault = hostileName, "it should be mounted at /srv/vm, but is not"
	o.Events = append([]model.Event{
		{At: time.Now().Add(-4 * time.Minute), Kind: model.EventRaised, Code: string(codes.OSDDown), Text: "1 osds down"},
	}, o.Events...)
	o.Checks = []health.Check{
		{Code: string(codes.OSDDown), Severity: health.Warn, Message: "1 osds down", Ceph: "OSD_DOWN",
			Action: "read /var/lib/holdfast/log/osd.1.log"},
		{
			Code: string(codes.DiskFailing), Severity: health.Err, Message: "disk serial.WD-A1K47 is failing: 31 sectors cannot be read",
			Action: "connect a new disk, then approve the plan in `holdfast plan list`",
		},
	}
	o.Verdict = verdictOf(&o, health.PGs{State: "active+undersized+degraded", Count: 128})
	return o
}

// deadDiskCluster has lost the disk of osd.0, and lists it first.
func deadDiskCluster(t testing.TB) model.Overview {
	o := fineCluster(t)
	disks := o.Nodes[0].Disks
	disks[2].Dead, disks[2].Health, o.OSDs[0].Up, o.Health = true, smart.Unknown, false, health.Warn
	disks[0], disks[2] = disks[2], disks[0]
	o.Checks = []health.Check{{
		Code: string(codes.OSDDiskDead), Severity: health.Warn, Message: "osd.0 is down: its disk reports 0 bytes",
		Action: "install a new disk and run `holdfast osd prepare NEWDISK --yes`; when the data is safe, run `holdfast osd remove 0 --yes`",
	}}
	o.Recovery = &model.Recovery{Clean: 48, PGs: 128, Rate: 96 * storage.MiB}
	o.Verdict = verdictOf(&o, health.PGs{State: "active+undersized+degraded", Count: 128})
	return o
}

func fullCluster(t testing.TB) model.Overview {
	o := fineCluster(t)
	o.RawUsed, o.FullInDays, o.Health = o.Raw/100*95, 0, health.Err
	o.Pools[0].Stored = o.RawUsed/3 - o.Pools[1].Stored
	o.Storage.Volumes[2].Size, o.Targets[0].Error = 6*storage.TiB, "the mail server refused the password"
	for i := range o.OSDs {
		o.Pools[i].Available, o.Pools[i].Full, o.OSDs[i].Used = 0, true, o.RawUsed/3
	}
	o.Checks = []health.Check{{
		Code: string(codes.PoolFull), Severity: health.Err, Message: "3 full osd(s)",
		Action: "delete volumes, or delete files and run `holdfast volume reclaim NAME --full`",
	}}
	o.Verdict = verdictOf(&o, health.PGs{State: "active+clean", Count: 128})
	return o
}

func withGrowth(t testing.TB, phase plan.Phase) model.Overview {
	o, media := fineCluster(t), mediaStack(t)
	added := &o.Nodes[0].Disks[5]
	after, p, err := media.Grow(layout.Change{Add: []layout.Disk{{ID: string(added.ID), Size: added.Size}}}, syncRate)
	if err != nil {
		t.Fatal(err)
	}
	shown := agentapi.PlanReport{ID: p.ID, Node: "nas-1", Subject: p.Subject, What: p.What, Phase: phase, Body: agentapi.Brief(p)}
	shown.Status.Steps, shown.Changed = len(p.Steps), time.Now()
	if phase == plan.Running {
		s := &o.Nodes[0].Stacks[0]
		s.Plan, s.Earlier, s.Layout = p.ID, s.Layout, after.Layout
		added.Stack, added.Reasons, shown.ApprovedBy = "media", []string{"it is in use"}, "admin/admin@ui"
		shown.Status.Step = slices.IndexFunc(p.Steps, func(s plan.Step) bool { return s.Sync > 0 })
		shown.Status.Progress = executor.Progress{Done: 82, Total: 100, Rate: 143e6}
		shown.Status.Moved, shown.Status.Ahead = time.Now(), &executor.Forecast{Low: 8 * 3600, High: 10 * 3600}
	}
	o.Plans = []agentapi.PlanReport{shown}
	return o
}

// largeCluster is on Kubernetes, with 20 OSDs on each node and 10 volumes for each OSD.
func largeCluster(t testing.TB, osds int) model.Overview {
	o := fineCluster(t)
	o.Name, o.Namespace, o.Command, o.Nodes, o.OSDs, o.Storage.Volumes = "ceph", "holdfast-system", "kubectl holdfast", nil, nil, nil
	o.Raw, o.RawUsed, o.Health = storage.Bytes(osds)*8*layout.TB, storage.Bytes(osds)*3*layout.TB, health.Warn
	o.Pools[0].Stored, o.Pools[0].Available = o.RawUsed/3, o.Raw/6
	for id := range osds {
		if id%20 == 0 {
			o.Nodes = append(o.Nodes, agentapi.Node{Name: fmt.Sprintf("node-%02d.storage.example.org", id/20)})
		}
		node, disk := &o.Nodes[id/20], exampleDisk(id%20+1, fmt.Sprintf("ZA-%05d", id), 8)
		disk.OSDs = []int{id}
		node.Disks = append(node.Disks, disk)
		used := 3*layout.TB + storage.Bytes(id%9-4)*50*storage.GiB
		o.OSDs = append(o.OSDs, model.OSD{ID: id, Host: node.Name, Up: id != 1, In: true, Used: used, Size: 8 * layout.TB})
		o.Daemons = append(o.Daemons, model.Daemon{Name: fmt.Sprint("osd.", id), Running: id != 1})
		for n := id * 10; n < id*10+10; n++ {
			o.Storage.Volumes = append(o.Storage.Volumes, model.Volume{
				ID: fmt.Sprint("v", n+1), Name: fmt.Sprintf("pvc-%036d", n), Claim: fmt.Sprint("shop/data-", n), Size: 100 * storage.GiB,
				Mounts: []string{node.Name},
			})
		}
	}
	o.Checks = []health.Check{{Code: string(codes.OSDDown), Severity: health.Warn, Message: "1 osds down", Action: "check node-00"}}
	o.Verdict = verdictOf(&o, health.PGs{State: "active+clean", Count: 32000}, health.PGs{State: "active+undersized+degraded", Count: 96})
	return o
}

// urls lists the pages of an example, by the names of their screenshots.
func (e example) urls() map[string]string {
	all := map[string]string{"explain": link("help", "code", codes.OSDDown)}
	all["free-disk"] = link("disk", "node", "nas-1", "id", "serial.WD-D4T26")
	for name := range pages() {
		all[name] = link(name)
	}
	all["volume"], all["versions"] = link("volume", "id", "v1"), link("versions", "snapshot", "s1", "path", "/2026/taxes.ods")
	for _, tab := range []string{"backups", "schedule", "manage"} {
		all["volume-"+tab] = link("volume", "id", "v2", "tab", tab)
	}
	all["accounts"], all["bucket-keys"] = link("accounts", "name", "bob"), link("buckets", "user", "photos")
	all["bucket-backups"] = link("buckets", "bucket", "holidays-0")
	all["target"] = link("settings", "name", "admins")
	all["share-user"] = link("shares", "user", "ann", "edit", "set-share-password")
	all["share"], all["confirm"] = link("share", "name", "photos"), link("confirm", "verb", "delete-volume", "id", "v1")
	all["files"], all["backup-list"] = link("files", "snapshot", "s1"), link("backup-list", "target", "usb")
	if len(e.Nodes) > 0 {
		all["disk"] = link("disk", "node", e.Nodes[0].Name, "id", e.Nodes[0].Disks[0].ID)
		all["node"], all["host"] = link("disks", "node", e.Nodes[0].Name), link("cluster", "host", e.Nodes[0].Name)
	}
	if len(e.Plans) > 0 {
		all["plan"] = link("plan", "id", e.Plans[0].ID)
	}
	return all
}
