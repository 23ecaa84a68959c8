package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/placement/cephjson"
)

// History keeps OSDs with another history out of a rescued cluster.
//
// The machines that a rescue leaves behind can continue as a second cluster, which gives other OSD maps the same epoch numbers. Ceph takes
// one epoch to mean one map, so an OSD from there makes its peers abort. There are two guards:
//
//   - The rescued machine sets noup on all other OSDs. That covers an OSD that reaches the monitor before its machine has heard of it.
//   - A machine that hears of a rescue stops its OSDs. It starts one, and clears its flag, only if the OSD's maps are the cluster's.
type History struct {
	Paths  config.Paths
	Runner command.Runner
}

// fencePrefix and an OSD's UUID form the key that marks a noup flag as Holdfast's. The value is the last epoch before the rescue.
const fencePrefix = "holdfast/rescued/"

func (h History) dir(id int) string { return h.Paths.Data(config.OSDRef(id)) }

// forkFile has the last epoch before this machine's rescue, until the other OSDs are fenced.
func (h History) forkFile() string { return filepath.Join(h.Paths.Run(), "rescue-epoch") }

// LocalOSDs returns the OSDs that have a store on this machine.
func (h History) LocalOSDs() (ids []int) {
	entries, _ := os.ReadDir(h.Paths.Dir) // an unreadable directory has no OSD that could start
	for _, entry := range entries {
		text, isOSD := strings.CutPrefix(entry.Name(), string(config.OSD)+".")
		if id, err := strconv.Atoi(text); isOSD && err == nil && h.uuid(id) != "" {
			ids = append(ids, id)
		}
	}
	return ids
}

func (h History) uuid(id int) string {
	text, _ := os.ReadFile(filepath.Join(h.dir(id), "fsid")) // missing until the store exists
	return strings.TrimSpace(string(text))
}

// Holds returns the holds of this machine's OSDs.
func (h History) Holds() map[int]osdhold.Hold {
	holds := map[int]osdhold.Hold{}
	for _, id := range h.LocalOSDs() {
		if hold, held := osdhold.Read(h.dir(id)); held {
			holds[id] = hold
		}
	}
	return holds
}

// HoldAll must precede the adoption of a roster with another machine's rescue.
func (h History) HoldAll() (err error) {
	for _, id := range h.LocalOSDs() {
		err = errors.Join(err, osdhold.Set(h.dir(id), osdhold.Hold{State: osdhold.Unverified}))
	}
	return err
}

// RecordFork must precede a rescue without a quorum. The monitor must be stopped.
func (h History) RecordFork(ctx context.Context, monitor config.Ref) error {
	if h.MustFence() { // the earlier epoch covers both rescues
		return nil
	}
	epoch, err := daemon.OfflineStore{Runner: h.Runner, Dir: h.Paths.Data(monitor), Scratch: h.Paths.Run()}.OSDMapEpoch(ctx)
	if err != nil {
		return err
	}
	return durable.WriteFile(h.forkFile(), []byte(strconv.FormatUint(epoch, 10)), 0o644)
}

// MustFence reports whether Fence has work to do.
func (h History) MustFence() bool {
	_, err := os.Stat(h.forkFile())
	return !errors.Is(err, fs.ErrNotExist)
}

// Fence keeps the OSDs of the other machines from booting until those machines have verified them.
func (h History) Fence(ctx context.Context, c commands.Conn) error {
	text, err := os.ReadFile(h.forkFile())
	if err != nil {
		return fmt.Errorf("read the epoch of the rescue: %w", err)
	}
	fork, _ := strconv.Atoi(string(text)) // with 0, only the newest maps are compared
	m, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	fenced, err := commands.ConfigKeyDump(ctx, c, fencePrefix)
	if err != nil {
		return err
	}
	for _, o := range m.OSDs {
		if h.uuid(o.ID) == o.UUID || o.Destroyed() {
			continue
		}
		// The flag is first. Otherwise the OSD's machine could remove the mark before the flag is set, and the flag would stay.
		if err := commands.SetNoUp(ctx, c, o.ID, true); err != nil {
			return err
		}
		if _, earlier := fenced[fencePrefix+o.UUID]; !earlier {
			if err := commands.ConfigKeySet(ctx, c, fencePrefix+o.UUID, strconv.Itoa(fork)); err != nil {
				return err
			}
		}
	}
	return os.Remove(h.forkFile())
}

// Flagged returns the local OSDs that have the flag noup and no hold, such as one that was moved here from a lost machine.
func (h History) Flagged(m commands.OSDMap) []int {
	return slices.DeleteFunc(h.LocalOSDs(), func(id int) bool {
		o, _ := m.OSD(id)
		_, held := osdhold.Read(h.dir(id))
		return held || !slices.Contains(o.State, "noup")
	})
}

// HoldIfFenced holds an OSD if a rescue has set its flag.
func (h History) HoldIfFenced(ctx context.Context, c commands.Conn, id int) error {
	_, fenced, err := h.fork(ctx, c, id)
	if !fenced {
		return err
	}
	return osdhold.Set(h.dir(id), osdhold.Hold{State: osdhold.Unverified})
}

func (h History) fork(ctx context.Context, c commands.Conn, id int) (epoch uint64, fenced bool, err error) {
	text, err := commands.ConfigKeyGet(ctx, c, fencePrefix+h.uuid(id))
	if errors.Is(err, fault.NotFound) {
		return 0, false, nil
	}
	epoch, _ = strconv.ParseUint(string(text), 10, 64)
	return epoch, err == nil, err
}

// Verify compares the maps of a stopped OSD with the cluster's. It reports whether it has released the OSD. After an error, the hold
// records the error, and the call can be repeated.
func (h History) Verify(ctx context.Context, c commands.Conn, id int) (released bool, err error) {
	hold, err := h.compare(ctx, c, id)
	if err == nil && hold.State == "" {
		if err = h.lift(ctx, c, id); err == nil {
			return true, osdhold.Clear(h.dir(id))
		}
	}
	if err != nil {
		hold = osdhold.Hold{State: osdhold.Unverified, Detail: err.Error()}
	}
	return false, errors.Join(err, osdhold.Set(h.dir(id), hold))
}

// compare returns the zero value if the OSD may start.
func (h History) compare(ctx context.Context, c commands.Conn, id int) (hold osdhold.Hold, err error) {
	now, err := commands.OSDDump(ctx, c)
	if err != nil {
		return hold, err
	}
	if o, listed := now.OSD(id); !listed || o.UUID != h.uuid(id) || o.Destroyed() {
		return osdhold.Hold{State: osdhold.Foreign, Detail: "this cluster does not list it"}, nil
	}
	store := daemon.StoppedOSD{Runner: h.Runner, Dir: h.dir(id)}
	oldest, newest, err := store.Epochs(ctx)
	if err != nil {
		return hold, err
	}
	fork, fenced, err := h.fork(ctx, c, id)
	if err != nil {
		return hold, err
	}
	for _, epoch := range epochsToCompare(oldest, newest, fork) {
		theirs, err := commands.OSDDumpAt(ctx, c, epoch)
		switch missing := errors.Is(err, fault.NotFound); {
		case missing && epoch <= uint64(now.Epoch) && (!fenced || epoch <= fork): // trimmed, and not from a time with a second cluster
			continue
		case missing:
			return osdhold.Hold{State: osdhold.Diverged, Detail: fmt.Sprintf("it has the OSD map %d, and the monitors do not", epoch)}, nil
		case err != nil:
			return hold, err
		}
		if same, err := hasMap(ctx, store, epoch, theirs); err != nil || !same {
			return osdhold.Hold{State: osdhold.Diverged, Detail: fmt.Sprintf("its OSD map %d differs from the monitors'", epoch)}, err
		}
	}
	return hold, nil
}

// epochsToCompare returns the newest epoch, and the first two after the rescue. The newest is not enough, because an OSD that has reached
// the rescued monitor has added that monitor's maps to its own. The first is not enough either, because it may have been proposed before
// the machines were separated.
func epochsToCompare(oldest, newest, fork uint64) (epochs []uint64) {
	for _, epoch := range []uint64{fork + 1, fork + 2} {
		if epoch = max(epoch, oldest); fork > 0 && epoch < newest && !slices.Contains(epochs, epoch) {
			epochs = append(epochs, epoch)
		}
	}
	if newest == 0 { // the OSD has never run
		return nil
	}
	return append(epochs, newest)
}

// hasMap compares the times at which the maps were committed, which have microseconds. The encoding of a map depends on its reader.
func hasMap(ctx context.Context, store daemon.StoppedOSD, epoch uint64, wanted commands.OSDMap) (bool, error) {
	dump, err := store.Map(ctx, epoch)
	if err != nil {
		return false, err
	}
	var own commands.OSDMap
	if err := json.Unmarshal(cephjson.Repair(dump), &own); err != nil {
		return false, fmt.Errorf("decode the OSD map %d: %w", epoch, err)
	}
	a, errA := own.ModifiedAt()
	b, errB := wanted.ModifiedAt()
	return a.Equal(b), errors.Join(errA, errB)
}

// lift clears the flag before its mark, so that an interruption leaves no flag that looks like an administrator's.
func (h History) lift(ctx context.Context, c commands.Conn, id int) error {
	_, fenced, err := h.fork(ctx, c, id)
	if !fenced {
		return err
	}
	if err := commands.SetNoUp(ctx, c, id, false); err != nil {
		return err
	}
	return commands.ConfigKeyRemove(ctx, c, fencePrefix+h.uuid(id))
}
