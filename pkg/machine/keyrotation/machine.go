package keyrotation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// This file has the part of a rotation that every machine does for itself.

// Machine is the part of the supervisor that runs this machine's daemons.
type Machine interface {
	// IsUp reports whether the startup has finished.
	IsUp() bool
	// CheckRestart lists the volumes that are in use. It returns an error if the daemons would not survive a restart as they are.
	CheckRestart(ctx context.Context) (mounted []string, err error)
	// MissingMounts describes the volumes that should be mounted and are not.
	MissingMounts() []string
	// MissingShares describes the cluster's shares that do not respond.
	MissingShares() []string
	// ShareClients lists who is connected to the cluster's shares.
	ShareClients(ctx context.Context) []string
	// Pause stops the CSI services until the next Restart. It unmounts volumes that are in use only if remount is set.
	Pause(ctx context.Context, remount bool) error
	// Restart replaces the supervisor by a new one, which mounts the volumes again.
	Restart()
	// ReloadTrust makes the supervisor's port read its CAs again.
	ReloadTrust() error
}

// Ceph is this machine's access to the cluster.
type Ceph interface {
	// Connect returns the administrator's connection, which is shared.
	Connect(ctx context.Context) (ceph.Cluster, error)
	// AcceptsAdminKey reports whether the monitors accept a key for client.admin now.
	AcceptsAdminKey(ctx context.Context, key storage.Secret) bool
	// ReplaceServiceKeys replaces the key with which Holdfast manages the S3 users, and prepares the next key for the copy of the settings.
	ReplaceServiceKeys(ctx context.Context, rotation string) error
}

// Members is a member's view of the other machines.
type Members interface {
	Roster() *roster.Roster
	Adopt(*roster.Roster) error
	ClientOf(m roster.Machine) *http.Client
	ChangeRoster(ctx context.Context, action string, change func(*roster.Roster) error) error
}

// Rotator is one machine's part in the rotations. Its exported fields must not change after the first call.
type Rotator struct {
	Files
	Name, Address, FSID string
	Machine             Machine
	Ceph                Ceph
	Members             Members // nil unless the machine is a member
	Log                 *slog.Logger

	isDriving  atomic.Bool
	lastDriven atomic.Pointer[time.Time] // when a driver was last seen; nil unless the machine is paused
	isPaused   atomic.Bool               // the volumes are unmounted
	trouble    atomic.Pointer[trouble]
	writing    sync.Mutex // serialises the changes of the journal
	probed     time.Time  // only Run uses it
}

// trouble is the last reason why a rotation has not finished.
type trouble struct {
	id  string
	err error
}

// errOldKeys means that only a new rotation helps.
var errOldKeys = errors.New("the monitors have old keys again, as after a rescue")

// state is a machine's report of its progress.
type state struct {
	ID        string `json:"id,omitempty"`
	Stage     Stage  `json:"stage,omitempty"`
	IsUp      bool   `json:"is_up,omitempty"`
	IsDriving bool   `json:"is_driving,omitempty"`
	IsPaused  bool   `json:"is_paused,omitempty"`
	HasFailed bool   `json:"has_failed,omitempty"` // see errOldKeys
	Trouble   string `json:"trouble,omitempty"`
	// These are set only if IsUp is.
	MissingMounts []string   `json:"missing_mounts,omitempty"`
	MissingShares []string   `json:"missing_shares,omitempty"`
	Keys          memberKeys `json:"keys,omitzero"`
	// Mounted is set only in the response to stepCheck.
	Mounted []string `json:"mounted,omitempty"`
}

func (s state) knowsCommit(id string) bool { return s.ID == id && s.Stage != Prepared }
func (s state) hasSwitched(id string) bool {
	return s.ID == id && (s.Stage == Switched || s.Stage == Finished)
}

// The steps that the driver requests. Each can be repeated.
const (
	stepReport  = "report"
	stepCheck   = "check"
	stepPrepare = "prepare"
	stepPause   = "pause"
	stepCommit  = "commit"
	stepAbort   = "abort"
)

type stepRequest struct {
	Step    string  `json:"step"`
	Journal Journal `json:"journal,omitzero"` // only stepPrepare has more than the ID
	Remount bool    `json:"remount,omitempty"`
	// Roster has the next keys. With stepPause, every machine stores it before the commit.
	Roster *roster.Roster `json:"roster,omitempty"`
}

const (
	callStep  jsonrpc.Method[stepRequest, state]                                  = "/v1/keys/step"
	callDrive jsonrpc.Method[machineapi.RotationRequest, machineapi.RotationPlan] = "/v1/keys/drive"
)

// ServePeers adds the calls of the other machines.
func (r *Rotator) ServePeers(mux *http.ServeMux) {
	callStep.Handle(mux, r.takeStep)
	callDrive.Handle(mux, r.drive)
}

func (r *Rotator) takeStep(ctx context.Context, request stepRequest) (now state, err error) {
	switch request.Step {
	case stepReport:
	case stepCheck:
		now.Mounted, err = r.Machine.CheckRestart(ctx)
	case stepPrepare:
		err = r.prepare(request.Journal)
	case stepPause:
		err = r.pause(ctx, request)
	case stepCommit:
		err = r.recordCommit(request.Journal.ID)
	case stepAbort:
		err = r.abort(request.Journal.ID)
	default:
		err = fault.New(fault.Unsupported, "unknown step %q of a key rotation", request.Step)
	}
	if err != nil {
		return now, err
	}
	j, err := r.journal()
	now.ID, now.Stage, now.IsUp, now.IsDriving, now.IsPaused = j.ID, j.Stage, r.Machine.IsUp(), r.isDriving.Load(), r.isPaused.Load()
	if now.IsUp {
		now.MissingMounts, now.MissingShares = r.Machine.MissingMounts(), r.Machine.MissingShares()
	}
	if err == nil {
		now.Keys, err = r.readKeys()
	}
	if t := r.trouble.Load(); t != nil && t.id == j.ID && j.isOpen() {
		now.Trouble, now.HasFailed = t.err.Error(), errors.Is(t.err, errOldKeys)
	}
	return now, err
}

func (r *Rotator) pause(ctx context.Context, request stepRequest) error {
	if request.Roster != nil && r.Members != nil {
		if err := r.Members.Adopt(request.Roster); err != nil {
			return err
		}
	}
	r.lastDriven.Store(new(time.Now()))
	err := r.Machine.Pause(context.WithoutCancel(ctx), request.Remount)
	r.isPaused.Store(err == nil)
	return err
}

func (r *Rotator) readKeys() (memberKeys, error) {
	r.writing.Lock()
	defer r.writing.Unlock()
	return r.memberKeys()
}

// change runs a function on the journal, unless another rotation has replaced the one with this ID, or it has left this stage.
func (r *Rotator) change(id string, stage Stage, do func(Journal) error) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	j, err := r.journal()
	if err != nil || j.ID != id || j.Stage != stage {
		return err
	}
	return do(j)
}

func (r *Rotator) setTrust(further []byte) error {
	if err := r.trust(further); err != nil {
		return err
	}
	return r.Machine.ReloadTrust()
}

func (r *Rotator) prepare(next Journal) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	j, err := r.journal()
	if err := errors.Join(err, next.check()); err != nil {
		return err
	}
	if j.Stage == Committed {
		return fault.New(fault.Busy, "an earlier key rotation is still in progress: repeat the command")
	}
	if err := errors.Join(r.createNextKey(), next.write(r.Dir)); err != nil {
		return err
	}
	return r.setTrust(next.CA.Cert)
}

func (r *Rotator) recordCommit(id string) error {
	return r.change(id, Prepared, func(j Journal) error {
		j.Stage = Committed
		return j.write(r.Dir)
	})
}

// abort forgets secrets that the driver has never sent to Ceph.
func (r *Rotator) abort(id string) error {
	if r.lastDriven.Load() != nil {
		r.lastDriven.Store(&time.Time{}) // resume at once
	}
	return r.change(id, Prepared, func(Journal) error {
		if err := r.setTrust(nil); err != nil {
			return err
		}
		return durable.Remove(journalPath(r.Dir))
	})
}

const (
	followInterval = time.Second
	// driverTimeout is how long a machine keeps its volumes unmounted without a sign of the driver.
	driverTimeout = 20 * time.Second
	cephTimeout   = 15 * time.Second
)

// Run advances this machine's part of a rotation until ctx is done.
func (r *Rotator) Run(ctx context.Context) {
	wait.Repeat(ctx, followInterval, func() error { return r.follow(ctx) }, func(err error) {
		r.Log.Warn("the key rotation is not finished; will retry", logging.KeyError, err)
	})
}

func (r *Rotator) follow(ctx context.Context) error {
	j, err := r.journal()
	switch {
	case err != nil:
		return err
	case j.Stage == Switched:
		if err = r.finish(ctx, j); err != nil {
			r.trouble.Store(&trouble{j.ID, err})
		}
		return err
	case j.Stage == Committed:
		r.Log.Info("restarting with new keys")
		if wait.For(ctx, followInterval) { // the command may be waiting for this supervisor's response
			r.Machine.Restart()
		}
		return nil
	case j.Stage == Prepared:
		all := r.askAll(ctx, stepRequest{Step: stepReport})
		isDriven := all.any(func(s state) bool { return s.IsDriving })
		if all.any(func(s state) bool { return s.knowsCommit(j.ID) }) || !isDriven && r.isProbeDue() && r.isInCeph(ctx, j) {
			return r.recordCommit(j.ID)
		}
		if last := r.lastDriven.Load(); last != nil && isDriven {
			r.lastDriven.CompareAndSwap(last, new(time.Now()))
		}
	}
	if last := r.lastDriven.Load(); last != nil && time.Since(*last) > driverTimeout {
		r.Log.Warn("the key rotation was interrupted; restarting to mount the volumes again")
		r.isPaused.Store(false)
		r.Machine.Restart()
	}
	return nil
}

// isProbeDue limits the failed logins of a machine whose rotation was abandoned, and whose volumes are mounted again.
func (r *Rotator) isProbeDue() bool {
	if r.lastDriven.Load() == nil && time.Since(r.probed) < driverTimeout {
		return false
	}
	r.probed = time.Now()
	return true
}

// isInCeph reports whether Ceph is known to have the journal's keys.
func (r *Rotator) isInCeph(ctx context.Context, j Journal) bool {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return r.Ceph.AcceptsAdminKey(ctx, storage.NewSecret(j.Keys[config.Admin]))
}

// finish does the last step, once all machines have switched.
func (r *Rotator) finish(ctx context.Context, j Journal) error {
	all := r.askAll(ctx, stepRequest{Step: stepReport})
	for _, m := range all {
		if slices.Contains(j.Members, m.Key) && !m.hasSwitched(j.ID) {
			return fault.New(fault.Unavailable, "%s has not restarted with the new keys", m.Name)
		}
	}
	if !r.Machine.IsUp() {
		return fault.New(fault.Unavailable, "the daemons are starting")
	}
	if err := r.verify(ctx, j); err != nil {
		return err
	}
	if r.Members != nil {
		err := r.Members.ChangeRoster(ctx, "replaced the keys", func(list *roster.Roster) error {
			recordSwitches(list, all)
			list.Exposed = slices.DeleteFunc(list.Exposed, func(e roster.Exposure) bool { return slices.Contains(j.Revoked, e.Key) })
			return nil
		})
		if err != nil {
			return fmt.Errorf("record the rotation in the list of machines: %w", err)
		}
	}
	return r.change(j.ID, Switched, func(j Journal) error {
		if err := r.setTrust(nil); err != nil {
			return err
		}
		r.Log.Info("finished the key rotation")
		return Journal{Format: journalFormat, ID: j.ID, Stage: Finished}.write(r.Dir)
	})
}

// verify checks that Ceph has none of the old keys.
func (r *Rotator) verify(ctx context.Context, j Journal) error {
	_, users, err := r.users(ctx)
	var old []string
	for _, u := range users {
		if j.Old[u.Name] == fingerprint(u.Key) {
			old = append(old, u.Name)
		}
	}
	if len(old) > 0 {
		return fmt.Errorf("%w: %s", errOldKeys, strings.Join(old, ", "))
	}
	return err
}

func (r *Rotator) users(ctx context.Context) (ceph.Cluster, []commands.User, error) {
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	c, err := r.Ceph.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return nil, nil, fmt.Errorf("read Ceph's keys: %w", err)
	}
	return c, users, nil
}
