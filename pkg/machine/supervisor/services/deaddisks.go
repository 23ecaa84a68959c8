package services

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	osdplan "github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// RestoredHint is the next step for a data directory that is older than its disks.
const RestoredHint = "If you restored the data directory from a backup, run `holdfast down`, then `holdfast rescue`"

// WhyOSDsCannotStart returns one reason for each of the OSDs that has a dead disk or keeps exiting. Waiting for those does not help.
func (oi *OSDInspector) WhyOSDsCannotStart(ctx context.Context, down []installation.OSDEntry) (reasons []string) {
	dead := oi.DeadDisks(ctx, down, func(installation.OSDEntry) bool { return false })
	for _, osd := range down {
		name := config.OSDRef(osd.ID).Name()
		if i := slices.IndexFunc(dead, func(d installation.DeadDisk) bool { return d.OSD == osd.ID }); i >= 0 {
			reasons = append(reasons, fmt.Sprintf("%s cannot start: %s %s", name, dead[i].Label, dead[i].Why))
		} else if hold, held := osdhold.Read(oi.Paths.Data(config.OSDRef(osd.ID))); held && hold.State != osdhold.Unverified {
			reasons = append(reasons, fmt.Sprintf("%s %s", name, hold))
		} else if d, looping := oi.Children.Status(name); looping {
			reasons = append(reasons, fmt.Sprintf("%s cannot start: it has exited %d times; see %s. %s. %s",
				name, d.Restarts, oi.Children.Output(name), installation.ChangedOptionHint(oi.Dir), RestoredHint))
		}
	}
	return reasons
}

// diskWatch finds the OSDs whose disks are dead.
type diskWatch struct {
	mu      sync.Mutex
	labels  map[string]installation.DiskLabel // by the OSD's UUID; nil until they are loaded
	checked map[string]int                    // by UUID: the OSD's up_from when its label was last read from the disk
	faults  map[string]string                 // by UUID: why the disk was dead at the last check
	reading sync.Map                          // devices with a read in progress
	byOSD   sync.Map                          // the storage.DiskID in the label of each OSD that was checked, by OSD ID
}

// recordedDisk returns the disk on which an OSD has last worked, if it was recorded.
func (w *diskWatch) recordedDisk(osd int) []string {
	value, _ := w.byOSD.Load(osd)
	if id, _ := value.(storage.DiskID); id != "" {
		return []string{string(id)}
	}
	return nil
}

// OSDInspector finds the disks of the machine's OSDs, and their faults.
type OSDInspector struct {
	*installation.Installation
	Children  *child.Table
	Processes *Processes

	disks diskWatch
}

// DeadDisks checks the disks of the OSDs that do not work, and records the disk labels of the working OSDs.
func (oi *OSDInspector) DeadDisks(ctx context.Context, osds []installation.OSDEntry,
	works func(installation.OSDEntry) bool) (dead []installation.DeadDisk) {
	w := &oi.disks
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.labels == nil {
		w.labels, w.faults, w.checked = map[string]installation.DiskLabel{}, map[string]string{}, map[string]int{}
		for file, record := range w.records(oi.Paths) {
			if data, err := os.ReadFile(file); err == nil {
				_ = json.Unmarshal(data, record) // without labels, disks are named by their paths
			}
		}
	}
	changed := false
	for _, osd := range osds {
		w.byOSD.Store(osd.ID, w.labels[osd.UUID].ID)
		last, reason := w.faults[osd.UUID], ""
		switch lost, isLost := oi.Processes.fileFault(osd, works(osd)); {
		case isLost:
			dead = append(dead, lost)
		case !works(osd):
			var label installation.DiskLabel
			if label, reason = oi.diskFault(ctx, osd, last); reason != "" {
				dead = append(dead, installation.DeadDisk{OSD: osd.ID, Label: label, Why: reason})
			}
		case w.checked[osd.UUID] != osd.UpFrom:
			label, found := labelOf(ctx, oi.Paths.Block(osd.ID))
			w.checked[osd.UUID] = osd.UpFrom
			if found && label != w.labels[osd.UUID] {
				w.labels[osd.UUID], changed = label, true
			}
		}
		if reason != last {
			w.faults[osd.UUID], changed = reason, true
		}
	}
	if changed {
		oi.saveRecords()
	}
	return dead
}

// records returns what a restarted supervisor must know, by file.
func (w *diskWatch) records(paths config.Paths) map[string]any {
	return map[string]any{filepath.Join(paths.Run(), "disks.json"): &w.labels, filepath.Join(paths.Run(), "dead-disks.json"): &w.faults}
}

func (oi *OSDInspector) saveRecords() {
	maps.DeleteFunc(oi.disks.faults, func(_, reason string) bool { return reason == "" })
	for file, record := range oi.disks.records(oi.Paths) {
		data, err := json.Marshal(record)
		if err = errors.Join(err, durable.WriteIfChanged(file, data, 0o600)); err != nil {
			oi.Tools.Log.Warn("could not record the state of the OSDs' disks", logging.KeyError, err)
		}
	}
}

// WithProposals adds the plans that the agent has proposed for the OSDs of dead disks.
func (oi *OSDInspector) WithProposals(ctx context.Context, dead []installation.DeadDisk) []installation.DeadDisk {
	if len(dead) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, diskReadTimeout)
	defer cancel()
	plans, _ := agentapi.NewClient(oi.Dir).Plans(ctx) // without the agent, the general advice applies
	for i, d := range dead {
		for _, p := range plans {
			if p.Status.Phase == plan.Proposed && p.Plan.Subject == fmt.Sprint(osdplan.Subject, " ", d.OSD) && osdplan.Purges(p.Plan) {
				dead[i].Plan = p.Plan.ID
			}
		}
	}
	return dead
}

// labelOf identifies the disk that backs an OSD's store, if the store is a block device on exactly one disk.
func labelOf(ctx context.Context, store string) (installation.DiskLabel, bool) {
	var st unix.Stat_t
	if unix.Stat(store, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return installation.DiskLabel{}, false
	}
	dir := sysfs("/sys").deviceDir(st.Rdev)
	if dir == "" || len(lowestDevices(dir)) != 1 {
		return installation.DiskLabel{}, false
	}
	name := filepath.Base(lowestDevices(dir)[0])
	d, found, _ := findDisk(ctx, "/dev/"+name, func(d storage.Disk) bool { return d.Name == name && d.ID != "" })
	label := installation.DiskLabel{ID: d.ID, Device: "/dev/" + name, Serial: d.Serial, Model: d.Model, Whole: dir == lowestDevices(dir)[0]}
	return label, found && !strings.HasPrefix(string(d.ID), "place.")
}

// findDisk searches the disks of this machine. The given device counts as a disk even if it is a loop device.
func findDisk(ctx context.Context, device string, is func(storage.Disk) bool) (storage.Disk, bool, error) {
	all, err := inventory.NewScanner(inventory.Config{Asked: []string{device}}).Identify(ctx)
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i], true, nil
	}
	return storage.Disk{}, false, err
}

// diskFault returns why an OSD's disk is dead, or "" if no check shows that. If a check is inconclusive, it returns the last reason,
// because the disk may still be dead.
func (oi *OSDInspector) diskFault(ctx context.Context, osd installation.OSDEntry, last string) (installation.DiskLabel, string) {
	const gone = "is no longer in this machine"
	label, known := oi.disks.labels[osd.UUID]
	own := oi.OwnOSDs()
	if i := slices.IndexFunc(own, func(o installation.OSDState) bool { return o.UUID == osd.UUID && o.Disk != "" }); i >= 0 {
		label.ID = cmp.Or(label.ID, storage.DiskID(own[i].Disk))
		if _, err := os.Stat(own[i].Disk); errors.Is(err, os.ErrNotExist) {
			return label, gone
		}
		return label, oi.disks.readFault(ctx, own[i].Disk, osd.UpFrom > 0, last)
	}
	if !known {
		return label, ""
	}
	d, found, err := findDisk(ctx, label.Device, func(d storage.Disk) bool { return d.ID == label.ID })
	switch {
	case err != nil:
		return label, last
	case !found:
		return label, gone
	}
	return label, oi.disks.readFault(ctx, "/dev/"+d.Name, label.Whole && !osd.Destroyed(), last)
}
