package placement

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Editor applies changes to a copy of a cluster. Changes that remove space or modify rules come last: see Path.
type Editor struct {
	osds   *osdmap.Map
	crush  *crush.Map
	disks  map[crush.ItemID]Disk
	from   Cluster
	class  string
	during *Cluster // the cluster before the first change that must come last
	first  []string // manual steps before data moves
	last   []string // manual steps after data has moved
}

// Path is the sequence of a cluster's states during changes. Changes that add space come first and lead to the state in During. Changes
// that remove space or modify a rule come last, once data has moved, and lead to the state in After. The First and Last fields list the
// manual steps; both may be empty.
type Path struct {
	Before, During, After Cluster
	First, Last           []string
}

// Edit starts editing a cluster. New OSDs get the given device class, or the most common one if it is "".
func (c Cluster) Edit(class string) *Editor {
	m := *c.OSDs
	m.OSDs = slices.Clone(m.OSDs)
	e := &Editor{osds: &m, crush: c.Crush.Clone(), disks: maps.Clone(c.Disks), from: c, class: class}
	if class == "" {
		count := map[string]int{}
		for _, d := range c.Crush.Devices {
			if count[d.Class]++; count[d.Class] > count[e.class] {
				e.class = d.Class
			}
		}
	}
	return e
}

// Cluster returns the cluster after the changes.
func (e *Editor) Cluster() (Cluster, error) {
	if err := e.crush.Rebuild(); err != nil {
		return Cluster{}, err
	}
	c := e.from
	m := *e.osds
	m.OSDs = slices.Clone(m.OSDs)
	c.OSDs, c.Crush, c.Disks = &m, e.crush.Clone(), maps.Clone(e.disks)
	return c, nil
}

// Path returns the states from the original cluster to the changed one.
func (e *Editor) Path() (Path, error) {
	p := Path{Before: e.from, First: e.first, Last: e.last}
	if err := e.saveIntermediate(); err != nil {
		return p, err
	}
	p.During = *e.during
	var err error
	p.After, err = e.Cluster()
	return p, err
}

// saveIntermediate saves the cluster before the first change that must come last.
func (e *Editor) saveIntermediate() error {
	if e.during != nil {
		return nil
	}
	if len(e.first) == 0 {
		e.during = &e.from
		return nil
	}
	c, err := e.Cluster()
	e.during = &c
	return err
}

// recordGrowth records a change that adds space. It returns an error if a change that must come last has already been made.
func (e *Editor) recordGrowth(format string, args ...any) error {
	if e.during != nil {
		return fault.New(fault.Invalid, "steps that add or enlarge disks must come before steps that remove or shrink disks")
	}
	e.first = append(e.first, fmt.Sprintf(format, args...))
	return nil
}

// AddHost adds a host with disks of the given sizes. It goes into the lightest bucket that already holds hosts, such as a rack or the root.
func (e *Editor) AddHost(name string, sizes []storage.Bytes) error {
	kind := slices.IndexFunc(e.crush.Types, func(t crush.Type) bool { return t.Name == "host" })
	if kind < 0 {
		return fault.New(fault.Precondition, "the CRUSH map has no bucket type \"host\"")
	}
	host := e.crush.Types[kind].ID
	below, err := e.holderOf(host)
	if err != nil {
		return err
	}
	bucket, err := e.crush.AddBucket(name, host, below)
	if err != nil {
		return err
	}
	for _, size := range sizes {
		e.addTo(bucket, size)
	}
	return e.recordGrowth("# add host %s with %s", name, plural.Count(len(sizes), "OSD"))
}

// holderOf finds the lightest bucket that holds buckets of a type.
func (e *Editor) holderOf(kind int) (*crush.Bucket, error) {
	var best *crush.Bucket
	for _, b := range e.crush.Buckets {
		if b == nil || b.Class != "" || !slices.ContainsFunc(b.Items, func(i crush.ItemID) bool {
			child := e.crush.Bucket(i)
			return child != nil && child.Type == kind
		}) {
			continue
		}
		if best == nil || b.Weight < best.Weight {
			best = b
		}
	}
	if best == nil {
		return nil, fault.New(fault.Precondition, "the CRUSH map has no bucket that contains hosts")
	}
	return best, nil
}

// AddOSD adds an OSD to a host.
func (e *Editor) AddOSD(host string, size storage.Bytes) error {
	b := e.crush.BucketNamed(host)
	if b == nil {
		return fault.New(fault.NotFound, "there is no host %s", host)
	}
	return e.recordGrowth("# add osd.%d of %s to host %s", e.addTo(b, size), size.Decimal(), host)
}

// addTo gives the new OSD the first free id, as `ceph osd new` does.
func (e *Editor) addTo(b *crush.Bucket, size storage.Bytes) int {
	id := 0
	for id < len(e.osds.OSDs) && (e.osds.OSDs[id].Exists || e.crush.Holder(crush.ItemID(id)) != nil) {
		id++
	}
	for len(e.osds.OSDs) <= id {
		e.osds.OSDs = append(e.osds.OSDs, osdmap.OSD{})
	}
	e.osds.OSDs[id] = osdmap.OSD{Exists: true, Up: true, Weight: crush.One, Affinity: osdmap.FullAffinity}
	e.crush.AddDevice(crush.Device{ID: crush.ItemID(id), Name: fmt.Sprintf("osd.%d", id), Class: e.class}, b, crush.WeightOf(size))
	if e.disks != nil {
		e.disks[crush.ItemID(id)] = Disk{Size: int64(size)}
	}
	return id
}

// Replace gives an OSD a disk of another size, keeping its ID. A smaller disk removes space, and so comes last.
func (e *Editor) Replace(osd crush.ItemID, size storage.Bytes) error {
	what := fmt.Sprintf("# replace the disk of osd.%d with a disk of %s and copy its data (ceph osd crush reweight osd.%d %.5f)",
		osd, size.Decimal(), osd, float64(crush.WeightOf(size))/float64(crush.One))
	if e.Shrinks(osd, size) {
		if err := e.saveIntermediate(); err != nil {
			return err
		}
		e.last = append(e.last, what)
	} else if err := e.recordGrowth("%s", what); err != nil {
		return err
	}
	if disk, known := e.disks[osd]; known {
		e.disks[osd] = Disk{Size: int64(size), Used: disk.Used}
	}
	return e.crush.SetItemWeight(osd, crush.WeightOf(size))
}

// Shrinks reports whether size is below the OSD's current disk size or weight.
func (e *Editor) Shrinks(osd crush.ItemID, size storage.Bytes) bool {
	if int64(size) < e.disks[osd].Size {
		return true
	}
	holder := e.crush.Holder(osd)
	return holder != nil && crush.WeightOf(size) < holder.Weights[slices.Index(holder.Items, osd)]
}

// RemoveOSD removes an OSD permanently.
func (e *Editor) RemoveOSD(osd crush.ItemID) error {
	if osd < 0 || int(osd) >= len(e.osds.OSDs) || !e.osds.OSDs[osd].Exists {
		return fault.New(fault.NotFound, "there is no osd.%d", osd)
	}
	if err := e.saveIntermediate(); err != nil {
		return err
	}
	e.osds.OSDs[osd] = osdmap.OSD{}
	e.purge(osd)
	return e.crush.Remove(osd)
}

// RemoveHost removes a host and its OSDs. It returns fault.Precondition if a rule refers to the host by name.
func (e *Editor) RemoveHost(name string) error {
	b := e.crush.BucketNamed(name)
	if b == nil {
		return fault.New(fault.NotFound, "there is no host %s", name)
	}
	if err := e.checkUnreferenced(b.ID); err != nil {
		return err
	}
	if err := e.saveIntermediate(); err != nil {
		return err
	}
	for _, item := range b.Items {
		if item >= 0 && int(item) < len(e.osds.OSDs) {
			e.osds.OSDs[item] = osdmap.OSD{}
			e.purge(item)
		}
	}
	e.last = append(e.last, "ceph osd crush remove "+shell.Quote(name))
	return e.crush.Remove(b.ID)
}

// The steps that remove an OSD permanently.
const (
	stopPrefix  = "# stop "
	purgeFormat = "ceph osd purge %d" // without --yes-i-really-mean-it, Ceph refuses an OSD whose data has no other copy
)

// purge records the steps that remove an OSD permanently.
func (e *Editor) purge(osd crush.ItemID) {
	e.last = append(e.last, fmt.Sprintf(stopPrefix+"osd.%d on its host", osd), fmt.Sprintf(purgeFormat, osd))
}
