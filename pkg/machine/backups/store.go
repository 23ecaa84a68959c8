package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The state is kept beside the volume records, not in them, because the CSI controllers own those.
const (
	namespace = "protect"
	// indexObject lists the volumes that have a state. Listing a namespace would cost as much as listing all volumes.
	indexObject = "index"
	// format is the version of the objects and of the stored targets. The earlier formats only lack fields.
	format = 4

	leaseTTL     = 30 * time.Second
	storeTimeout = 45 * time.Second // longer than the lease of a dead machine
)

// volumeState is the stored state of one volume or bucket.
type volumeState struct {
	Name string `json:"name"`
	Type string `json:"type"`
	ID   string `json:"id,omitempty"` // see lineageOf; a later volume of the same name does not inherit the rules

	Snapshots retention.Rule `json:"snapshots,omitzero"`
	Backups   retention.Rule `json:"backups,omitzero"`
	Target    string         `json:"target,omitempty"`
	Options   backup.Options `json:"options,omitzero"`
	Commands  commandsRef    `json:"commands,omitzero"`
	// CommandsLost stays set until the user sets or removes the commands.
	CommandsLost bool `json:"commands_lost,omitempty"`
	// LostMirror is the peer to which a restored volume was mirrored. It stays set until the user starts or declines a mirror.
	LostMirror string `json:"lost_mirror,omitempty"`
	// Targetless is a rule for backups that has arrived with a promotion, and waits for a target.
	Targetless retention.Rule `json:"targetless,omitzero"`
	// Standby pauses the snapshots while the volume is the standby copy of a mirror.
	Standby bool `json:"standby,omitempty"`
	// Offset is the time zone of the schedule, in seconds east of UTC. All machines must agree on when a day starts.
	Offset         int       `json:"offset,omitempty"`
	SnapshotsSince time.Time `json:"snapshots_since,omitzero"`
	BackupsSince   time.Time `json:"backups_since,omitzero"`

	Taken         []scheduledSnapshot `json:"taken,omitempty"`
	SnapshotError string              `json:"snapshot_error,omitempty"`
	History       map[string]history  `json:"history,omitempty"` // by target
	Restoring     *restoring          `json:"restoring,omitempty"`
	// Origin is the lineage of the backup from which a bucket was restored.
	Origin string `json:"origin,omitempty"`
}

type scheduledSnapshot struct {
	Name string    `json:"name"`
	Time time.Time `json:"time"`
	ID   string    `json:"id,omitempty"` // empty until the snapshot is known to exist
}

// history describes a volume's backups on one target.
type history struct {
	Last   time.Time `json:"last,omitzero"`
	Error  string    `json:"error,omitempty"`
	Failed time.Time `json:"failed,omitzero"`
	Tested time.Time `json:"tested,omitzero"`
	// Ran is when a standby copy was last backed up. Last is then the time of its data, which may be much older.
	Ran time.Time `json:"ran,omitzero"`
	// Earlier is the time of the newest backup under the volume's name that the target had when it was added, or the volume restored.
	Earlier time.Time `json:"earlier,omitzero"`
	// Damaged is set if the error is about damage on the target.
	Damaged bool `json:"damaged,omitempty"`
	// Formatted is set once a backup has found a file system.
	Formatted bool `json:"formatted,omitempty"`
	// These describe the last good backup; see backup.Result.
	Emptied bool   `json:"emptied,omitempty"`
	Wiped   bool   `json:"wiped,omitempty"`
	Warning string `json:"warning,omitempty"`
	ReadAll string `json:"read_all,omitempty"`

	Kept keptSnapshot `json:"kept,omitzero"`
}

// lastRun is the time that the schedule goes by.
func (h history) lastRun() time.Time { return cmp.Or(h.Ran, h.Last) }

// restoring marks a volume that is incomplete.
type restoring struct {
	Token string `json:"token"` // also in the volume's context; for a bucket, the backup's ID
	Node  string `json:"node"`
	Error string `json:"error,omitempty"` // why the volume of a failed restore cannot be removed, or that a bucket is incomplete
	// These are set for a bucket. Source is its name in the backup.
	Owner  string `json:"owner,omitempty"`
	Source string `json:"source,omitempty"`
	Path   string `json:"path,omitempty"`
	// IsNewUser is set if the restore creates Owner, whose quota it sets last.
	IsNewUser bool `json:"new_user,omitempty"`
}

func volumeKey(volumeType, name string) string { return "volume/" + volumeType + "/" + name }

func (v volumeState) key() string            { return volumeKey(v.Type, v.Name) }
func (v volumeState) driver() storage.Driver { return backup.DriverOf(v.Type) }

func (v volumeState) isBucket() bool  { return v.Type == backup.TypeBucket }
func (v volumeState) subject() string { return backup.Subject(v.Type, v.Name) }

func (v volumeState) local(now time.Time) time.Time { return now.In(time.FixedZone("", v.Offset)) }

func (v volumeState) hasOptions() bool {
	return !v.Options.IsZero() || v.Commands != commandsRef{}
}

func (v *volumeState) record(target string, change func(*history)) {
	h := v.History[target]
	change(&h)
	if v.History == nil {
		v.History = map[string]history{}
	}
	v.History[target] = h
}

// targetState is the stored state of one target.
type targetState struct {
	Running *run `json:"running,omitempty"`
	// Killed has the last time at which a run on each host was found dead. Its earlier locks in the repository may be removed.
	Killed       map[string]time.Time `json:"killed,omitempty"`
	TestTried    time.Time            `json:"test_tried,omitzero"`
	Tested       time.Time            `json:"tested,omitzero"`
	TestError    string               `json:"test_error,omitempty"`
	Damaged      bool                 `json:"damaged,omitempty"`    // damage was found, and no test has read all data since
	OpenError    string               `json:"open_error,omitempty"` // why the last attempt to open it has failed
	OpenFailed   time.Time            `json:"open_failed,omitzero"`
	CleanupError string               `json:"cleanup_error,omitempty"`
	PruneError   string               `json:"prune_error,omitempty"`
	Pruned       time.Time            `json:"pruned,omitzero"`
	NeedsPrune   bool                 `json:"needs_prune,omitempty"`
	AppendOnly   bool                 `json:"append_only,omitempty"` // it refused deletions during the last backup
	// SnapshotError names a snapshot of an earlier backup that could not be deleted, and why.
	SnapshotError string `json:"snapshot_error,omitempty"`
	// OnSystemDisk is measured at each backup, because older versions did not record it with the target.
	OnSystemDisk bool `json:"on_system_disk,omitempty"`
	// Free is measured at each backup to a directory.
	Free *storage.Bytes `json:"free_bytes,omitempty"`
}

// run describes the holder of a target's lease.
type run struct {
	Machine string   `json:"machine"`
	Host    string   `json:"host"`              // the name in restic's locks
	Volumes []string `json:"volumes,omitempty"` // the keys of those in the current batch
}

func targetKey(name string) string { return "target/" + name }

type index struct {
	Volumes []string `json:"volumes"`
}

// encode takes the document that the value replaces, if there is one.
func encode[T any](value T, stored []byte) ([]byte, error) {
	return document.Rewrite(stored, ceph.Document[T]{Format: format, Value: value})
}

func decode[T any](name string, data []byte) (T, error) {
	return ceph.DecodeDocument[T](name, data, format)
}

// isDamaged reports whether an error comes from decode.
func isDamaged(err error) bool {
	return errors.Is(err, fault.Precondition) || errors.Is(err, fault.Unsupported)
}

type store struct {
	ceph    ceph.Cluster
	objects ceph.Objects
	holder  string
}

func (s *Service) openStore(ctx context.Context) (store, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	c, err := s.Connect(ctx)
	if err != nil {
		return store{}, err
	}
	return store{ceph: c, objects: c.Objects(record.Pool, namespace), holder: s.Machine}, nil
}

// load returns the zero value if the object does not exist.
func load[T any](ctx context.Context, st store, name string) (T, error) {
	value, _, err := loadStored[T](ctx, st, name)
	return value, err
}

func loadStored[T any](ctx context.Context, st store, name string) (value T, data []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	switch data, err = st.objects.Read(ctx, name); {
	case errors.Is(err, fault.NotFound):
		return value, nil, nil
	case err != nil:
		return value, nil, fmt.Errorf("read the state of %s: %w", name, err)
	}
	value, err = decode[T](name, data)
	return value, data, err
}

// lease describes a lease on an object, which is created if necessary.
func (st store) lease(name, purpose string, waiting func()) ceph.Hold {
	empty, _ := encode(struct{}{}, nil) // cannot fail
	return ceph.Hold{
		Objects: st.objects, Object: name, Initial: empty, Waiting: waiting, Timeout: storeTimeout,
		Lease: ceph.Lease{Name: purpose, Cookie: rand.Text(), Description: st.holder, TTL: leaseTTL},
	}
}

// hold runs work under an object's lease for long work. If waiting is nil, it does nothing while another process has the lease.
func (st store) hold(ctx context.Context, name string, waiting func(), work func(context.Context) error) error {
	lease := st.lease(name, "work", waiting)
	switch err := lease.Take(ctx); {
	case errors.Is(err, fault.Busy):
		return nil
	case err != nil:
		return err
	}
	return lease.Run(ctx, work)
}

// errRemove makes update remove the object.
var errRemove = errors.New("remove the object")

// update changes an object under a short lease.
func update[T any](ctx context.Context, x *access, name string, change func(*T) error) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	hold := x.lease(name, "edit", func() {})
	lease := hold.Lease
	if err := hold.Take(ctx); err != nil {
		return fmt.Errorf("lock the state of %s: %w", name, err)
	}
	x.changed.Store(true)
	value, data, err := loadStored[T](ctx, x.store, name)
	if err == nil {
		err = change(&value)
	}
	if err == nil {
		data, err = encode(value, data)
	}
	switch {
	case err == nil:
		err = x.objects.WriteUnlock(ctx, name, data, lease)
	case errors.Is(err, errRemove):
		err = x.objects.RemoveLocked(ctx, name, lease)
	}
	if err != nil {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		_ = x.objects.Unlock(ending, name, lease) // otherwise the lease expires
	}
	return err
}

// updateVolume changes a volume's state, and creates it if necessary. The index changes under the volume's lease, and always lists it
// before it has any content.
func (x *access) updateVolume(ctx context.Context, volumeType, name string, change func(*volumeState) error) error {
	key := volumeKey(volumeType, name)
	list := func(listed bool) error {
		return update(ctx, x, indexObject, func(i *index) error {
			i.Volumes = slices.DeleteFunc(i.Volumes, func(k string) bool { return k == key })
			if listed {
				i.Volumes = append(i.Volumes, key)
			}
			return nil
		})
	}
	return update(ctx, x, key, func(v *volumeState) error {
		known, err := load[index](ctx, x.store, indexObject)
		if err != nil {
			return err
		}
		if !slices.Contains(known.Volumes, key) {
			*v = volumeState{}
		}
		v.Name, v.Type = name, volumeType
		switch err := change(v); {
		case errors.Is(err, errRemove):
			return cmp.Or(list(false), err)
		case err != nil || slices.Contains(known.Volumes, key):
			return err
		}
		return list(true)
	})
}

// editVolume changes a volume's state, unless it has been removed or belongs to another volume by now.
func (x *access) editVolume(ctx context.Context, known volumeState, change func(*volumeState)) error {
	return x.updateVolume(ctx, known.Type, known.Name, func(v *volumeState) error {
		if v.ID == "" && v.Restoring == nil {
			return errRemove
		}
		if v.ID == known.ID {
			change(v)
		}
		return nil
	})
}

func (x *access) editTarget(ctx context.Context, name string, change func(*targetState)) error {
	return update(ctx, x, targetKey(name), func(t *targetState) error {
		change(t)
		return nil
	})
}

// view is the whole state at one time.
type view struct {
	volumes []volumeState
	targets []target
	states  map[string]targetState // by the target's name
	damaged []error                // of the volumes that are not listed
}

func (st store) view(ctx context.Context) (v view, err error) {
	if v.targets, err = st.targets(ctx); err != nil {
		return v, err
	}
	v.states = map[string]targetState{}
	for _, t := range v.targets {
		if v.states[t.Name], err = load[targetState](ctx, st, targetKey(t.Name)); err != nil {
			return v, err
		}
	}
	known, err := load[index](ctx, st, indexObject)
	if err != nil {
		return v, err
	}
	for _, key := range slices.Sorted(slices.Values(known.Volumes)) {
		state, err := load[volumeState](ctx, st, key)
		switch {
		case isDamaged(err):
			v.damaged = append(v.damaged, err)
		case err != nil:
			return v, err
		case state.Name != "":
			v.volumes = append(v.volumes, state)
		}
	}
	return v, nil
}
