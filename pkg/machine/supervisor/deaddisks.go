package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	osdplan "github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
)

// diskLabel identifies an OSD's disk. It is recorded while the disk works, because a dead disk no longer reports its serial number.
type diskLabel struct {
	ID     storage.DiskID `json:"id"`
	Device string         `json:"device"` // the device name when the label was recorded
	Serial string         `json:"serial,omitempty"`
	Model  string         `json:"model,omitempty"`
	Whole  bool           `json:"whole,omitempty"` // the OSD starts at the disk's first block
	file   string         // instead of the other fields: the path of an OSD's file
}

func (l diskLabel) String() string {
	if l.file != "" {
		return "the file " + l.file
	}
	if l.Serial == "" {
		return "the disk " + string(l.ID)
	}
	return "the disk with serial number " + l.Serial + " (" + strings.TrimSpace(l.Model+" "+l.Device) + ")"
}

// deadDisk describes the disk of an OSD that cannot work.
type deadDisk struct {
	osd   int
	label diskLabel
	why   string // completes the sentence "the disk ..."
	// running is true if the OSD still works, because it has its deleted file open.
	running bool
	stray   bool    // the OSD's process still has the lost file open
	plan    plan.ID // the agent's proposal to replace or remove the OSD, or ""
}

// diskWatch finds the OSDs whose disks are dead.
type diskWatch struct {
	mu      sync.Mutex
	labels  map[string]diskLabel // by the OSD's UUID; nil until they are loaded
	checked map[string]int       // by UUID: the OSD's up_from when its label was last read from the disk
	reading sync.Map             // devices with a read in progress
	byOSD   sync.Map             // the storage.DiskID in the label of each OSD that was checked, by OSD ID
}

// recordedDisk returns the disk on which an OSD has last worked, if it was recorded.
func (w *diskWatch) recordedDisk(osd int) []string {
	value, _ := w.byOSD.Load(osd)
	if id, _ := value.(storage.DiskID); id != "" {
		return []string{string(id)}
	}
	return nil
}

// osdInspector finds the disks of the machine's OSDs, and their faults.
type osdInspector struct {
	*installation
	children  *child.Table
	processes *processes

	disks diskWatch
}

// deadDisks checks the disks of the OSDs that do not work, and records the disk labels of the working OSDs.
func (oi *osdInspector) deadDisks(ctx context.Context, osds []osdEntry, works func(osdEntry) bool) (dead []deadDisk) {
	w, file := &oi.disks, filepath.Join(oi.paths.Run(), "disks.json")
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.labels == nil {
		w.labels, w.checked = map[string]diskLabel{}, map[string]int{}
		if data, err := os.ReadFile(file); err == nil {
			_ = json.Unmarshal(data, &w.labels) // without labels, disks are named by their paths
		}
	}
	changed := false
	for _, osd := range osds {
		w.byOSD.Store(osd.ID, w.labels[osd.UUID].ID)
		switch lost, isLost := oi.processes.fileFault(osd, works(osd)); {
		case isLost:
			dead = append(dead, lost)
		case !works(osd):
			if label, reason := oi.diskFault(ctx, osd); reason != "" {
				dead = append(dead, deadDisk{osd: osd.ID, label: label, why: reason})
			}
		case w.checked[osd.UUID] != osd.UpFrom:
			label, found := labelOf(ctx, oi.paths.Block(osd.ID))
			w.checked[osd.UUID] = osd.UpFrom
			if found && label != w.labels[osd.UUID] {
				w.labels[osd.UUID], changed = label, true
			}
		}
	}
	if changed {
		data, err := json.Marshal(w.labels)
		if err = errors.Join(err, durable.WriteIfChanged(file, data, 0o600)); err != nil {
			oi.tools.Log.Warn("could not record the serial numbers of disks", logging.KeyError, err)
		}
	}
	return dead
}

// withProposals adds the plans that the agent has proposed for the OSDs of dead disks.
func (oi *osdInspector) withProposals(ctx context.Context, dead []deadDisk) []deadDisk {
	if len(dead) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, diskReadTimeout)
	defer cancel()
	plans, _ := agentapi.NewClient(oi.dir).Plans(ctx) // without the agent, the general advice applies
	for i, d := range dead {
		for _, p := range plans {
			if p.Status.Phase == executor.Proposed && p.Plan.Subject == fmt.Sprint(osdplan.Subject, " ", d.osd) && osdplan.Purges(p.Plan) {
				dead[i].plan = p.Plan.ID
			}
		}
	}
	return dead
}

// labelOf identifies the disk that backs an OSD's store, if the store is a block device on exactly one disk.
func labelOf(ctx context.Context, store string) (diskLabel, bool) {
	var st unix.Stat_t
	if unix.Stat(store, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return diskLabel{}, false
	}
	dir := sysfs("/sys").deviceDir(st.Rdev)
	if dir == "" || len(lowestDevices(dir)) != 1 {
		return diskLabel{}, false
	}
	name := filepath.Base(lowestDevices(dir)[0])
	d, found, _ := findDisk(ctx, "/dev/"+name, func(d storage.Disk) bool { return d.Name == name && d.ID != "" })
	label := diskLabel{ID: d.ID, Device: "/dev/" + name, Serial: d.Serial, Model: d.Model, Whole: dir == lowestDevices(dir)[0]}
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

// diskFault returns why an OSD's disk is dead, or "" if there is no evidence of that.
func (oi *osdInspector) diskFault(ctx context.Context, osd osdEntry) (label diskLabel, reason string) {
	const gone = "is no longer in this machine"
	label, known := oi.disks.labels[osd.UUID]
	own := oi.ownOSDs()
	if i := slices.IndexFunc(own, func(o OSDState) bool { return o.UUID == osd.UUID && o.Disk != "" }); i >= 0 {
		label.ID = cmp.Or(label.ID, storage.DiskID(own[i].Disk))
		if _, err := os.Stat(own[i].Disk); errors.Is(err, os.ErrNotExist) {
			return label, gone
		}
		return label, oi.disks.readFault(ctx, own[i].Disk, osd.UpFrom > 0)
	}
	if !known {
		return label, ""
	}
	d, found, err := findDisk(ctx, label.Device, func(d storage.Disk) bool { return d.ID == label.ID })
	switch {
	case err != nil:
		return label, ""
	case !found:
		return label, gone
	}
	return label, oi.disks.readFault(ctx, "/dev/"+d.Name, label.Whole && !osd.Destroyed())
}
