package mirror

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// findMirror ignores the mirror of an earlier volume of that name, which the next pass drops.
func (x *session) findMirror(ctx context.Context, name string) (v view, m mirror, err error) {
	if v, err = x.view(ctx); err != nil {
		return v, m, err
	}
	for _, m := range v.mirrors {
		if j := (&job{access: x.access, m: m}); m.Volume == name && !m.Stopped {
			if err := j.findVolume(ctx); err != nil || j.volume != nil {
				return v, m, err
			}
		}
	}
	return v, m, fault.New(fault.NotFound, "volume %q is not mirrored: `%s` lists those that are", name, x.Command("mirror", "status"))
}

// requireLink refuses a command that needs the link on a machine that does not have it. It waits for a link that is about to return.
func (x *session) requireLink(ctx context.Context, v view, m mirror) error {
	switch p := v.peer(m.Peer); {
	case p == nil:
		return fault.New(fault.NotFound, "peer %s was removed", m.Peer)
	case p.Machine != x.Machine:
		return fault.New(fault.Precondition, "%s has the link to peer %s: run the command there", p.Machine, p.Name)
	}
	x.links.await(ctx, m.Peer)
	return nil
}

// protect starts or stops a volume's mirror.
func (x *session) protect(ctx context.Context, request mirrorapi.VolumeRequest) ([]statusapi.Mirror, error) {
	rows, err := x.setMirror(ctx, request)
	if err == nil && !request.DryRun && x.Decided != nil {
		err = x.Decided(ctx, csiclient.Volume{Name: request.Volume, Driver: request.Driver})
	}
	return rows, err
}

func (x *session) setMirror(ctx context.Context, request mirrorapi.VolumeRequest) (rows []statusapi.Mirror, err error) {
	v, m, err := x.findMirror(ctx, request.Volume)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return nil, err
	}
	switch exists := err == nil; {
	case !exists && request.Peer == mirrorapi.NoPeer:
		return nil, nil
	case !exists:
		if m, err = x.newMirror(ctx, v, request); err == nil && !request.DryRun {
			err = x.startMirror(ctx, m)
		}
		return []statusapi.Mirror{x.describe(v, m)}, err
	case request.Driver != "" && request.Driver != m.driver():
		return nil, fault.New(fault.Exists, "a volume of the other type is mirrored under the name %s", m.Volume)
	case request.Peer == m.Peer:
		if request.Claim != nil {
			m, err = x.edit(ctx, m.key(), func(m *mirror) error {
				if trigger := request.Protection.Trigger; trigger != "" && trigger != m.Protection.Trigger {
					m.Requested, m.RetryAt = x.Now().UTC(), time.Time{}
				}
				m.Claim, m.Protection = request.Claim, request.Protection
				return nil
			})
		}
		return []statusapi.Mirror{x.describe(v, m)}, err
	case m.Role != primary:
		return nil, fault.New(fault.Precondition, "volume %s is a standby copy: stop its mirror in the other cluster, or promote it", m.Volume)
	case request.Peer != mirrorapi.NoPeer:
		return nil, fault.New(fault.Precondition, "volume %s already has a copy at %s: %s first", m.Volume, m.Peer,
			x.advice("use `--mirror none`", "remove spec.mirror from the other VolumeProtection"))
	case m.Pending != "":
		return nil, fault.New(fault.Precondition, "the mirror has the mounts and the share of volume %s: run `%s` first", m.Volume,
			x.Command("mirror", "promote", m.Volume))
	case request.DryRun:
		return nil, nil
	}
	if _, err := x.edit(ctx, m.key(), func(m *mirror) error {
		if m.Role != primary {
			return fault.New(fault.Busy, "volume %s is being handed over to %s", m.Volume, m.Peer)
		}
		m.Stopped = true
		if !x.IsKubernetes { // there, a VolumeProtection can be suspended
			m.KeepsBaseUntil = x.Now().Add(handedOverLife).UTC()
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return nil, x.dropStopped(ctx, m.key())
}

func (x *session) dropStopped(ctx context.Context, key string) error {
	err := x.withMirror(ctx, key, true, func(j *job, ctx context.Context) error {
		if !j.m.Stopped {
			return nil
		}
		return j.tend(ctx)
	})
	if errors.Is(err, errNoMirror) {
		return nil
	}
	return err
}

func (x *session) startMirror(ctx context.Context, m mirror) error {
	if err := x.dropStopped(ctx, m.key()); err != nil { // an interrupted command may have left it
		return err
	}
	if err := x.create(ctx, m); err != nil {
		return err
	}
	_, err := x.edit(ctx, m.key(), func(stored *mirror) error { // a stopped mirror stays while it has its base, or unsent writes
		stored.Stopped, stored.Error, stored.RetryAt, stored.KeepsBaseUntil = false, "", time.Time{}, time.Time{}
		return nil
	})
	return err
}

func (x *session) newMirror(ctx context.Context, v view, request mirrorapi.VolumeRequest) (m mirror, err error) {
	if v.peer(request.Peer) == nil {
		return m, x.errNoPeer(request.Peer)
	}
	found, err := x.volumesNamed(ctx, request.Volume)
	found = slices.DeleteFunc(found, func(r *record.Record) bool { return request.Driver != "" && r.Driver != request.Driver })
	switch {
	case err != nil:
		return m, err
	case len(found) == 0:
		return m, fault.New(fault.NotFound, "there is no volume %q: only volumes that Holdfast has created in this cluster can be mirrored",
			request.Volume)
	case len(found) > 1:
		return m, fault.New(fault.Invalid, "both an rbd and a cephfs volume are named %q: use --type rbd or --type cephfs", request.Volume)
	case found[0].State != record.Ready || found[0].ReadOnly || found[0].Context[volumeid.StandbyCopy] != "":
		return m, fault.New(fault.Precondition, "volume %s is not ready, or is read-only", request.Volume)
	}
	volume := found[0]
	// The ID is the same if the mirror is stopped and started again, so that the peer continues with its copy.
	id := fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, x.FSID, "/", volume.Name, "/", volume.Created.UnixNano())))
	m = mirror{
		ID: id, Peer: request.Peer, Volume: volume.Name, IsFiles: volume.Driver == storage.CephFS, Created: volume.Created, Role: primary,
		IsOrigin: true, Since: x.Now().UTC(), Claim: request.Claim, Protection: request.Protection,
	}
	isStopped := func(old mirror) bool { // that of a deleted volume would lead to a copy that this volume must not overwrite
		return old.Volume == m.Volume && old.Created.Equal(m.Created) && old.Stopped && old.Peer == m.Peer
	}
	if i := slices.IndexFunc(v.mirrors, isStopped); i >= 0 {
		m.ID = v.mirrors[i].ID
	}
	if i := slices.IndexFunc(v.mirrors, func(old mirror) bool { return old.key() == m.key() && old.Volume != m.Volume }); i >= 0 {
		return m, fault.New(fault.Exists, "peer %s has promoted its copy of the volume, and sends it back as %s: delete that volume first",
			m.Peer, v.mirrors[i].Volume)
	}
	m.Period = (&job{access: x.access, m: m}).period()
	return m, nil
}

// volumesNamed returns the volumes of both drivers that have a name.
func (x *session) volumesNamed(ctx context.Context, name string) (found []*record.Record, err error) {
	for _, driver := range csiclient.Drivers {
		if r, err := x.volumes.Record(ctx, driver, record.KindVolume, name); err == nil {
			found = append(found, r)
		} else if !errors.Is(err, fault.NotFound) {
			return nil, err
		}
	}
	return found, nil
}

func (x *session) runNow(ctx context.Context, request mirrorapi.VolumeRequest) (row statusapi.Mirror, err error) {
	v, m, err := x.findMirror(ctx, request.Volume)
	if err == nil {
		err = x.requireLink(ctx, v, m)
	}
	if err != nil {
		return row, err
	}
	err = x.withMirror(ctx, m.key(), true, func(j *job, ctx context.Context) error {
		err := j.finishTransition(ctx)
		if err == nil && j.m.Role == primary && j.volume != nil {
			if err = j.tendPrimary(ctx, true); err == nil && request.Compare && j.m.Role == primary {
				err = j.compareAll(ctx)
			}
		}
		row = x.describe(v, j.m)
		if err == nil && (j.m.Role != primary || j.volume == nil) {
			return fault.New(fault.Precondition, "volume %s is a standby copy: run the command in the other cluster", m.Volume)
		}
		return err
	})
	return row, err
}

// unlock wraps the keys of a copy and its snapshots with this cluster's passphrase. A later change of the sender's passphrase does not
// affect them, because the volume's own key stays the same.
func (x *session) unlock(ctx context.Context, request mirrorapi.UnlockRequest) (row statusapi.Mirror, err error) {
	v, m, err := x.findMirror(ctx, request.Volume)
	if err != nil {
		return row, err
	}
	if m.newest().Key == "" {
		return row, fault.New(fault.Precondition, "volume %s has no complete copy yet", m.Volume)
	}
	if r, err := x.volumes.Record(ctx, m.driver(), record.KindVolume, m.Volume); err == nil && r.Encryption == nil {
		return row, fault.New(fault.Precondition, "volume %s is not encrypted", m.Volume)
	}
	err = x.unlockRecord(ctx, m.Peer, record.KindVolume, m.Volume, request.Passphrases)
	// The snapshots are listed after that, because a new one gets the volume's key. They may open even if a sender has damaged the volume.
	m, unread := x.edit(ctx, m.key(), func(m *mirror) error {
		m.Locked = m.Locked && err != nil
		return nil
	})
	for _, p := range m.Points {
		if failed := x.unlockRecord(ctx, m.Peer, record.KindSnapshot, p.Name, request.Passphrases); !errors.Is(failed, fault.NotFound) {
			err = cmp.Or(err, failed)
		}
	}
	return x.describe(v, m), cmp.Or(err, unread)
}

func (x *session) unlockForPeer(ctx context.Context, p peerState, request mirrorapi.UnlockRequest) (none jsonrpc.None, err error) {
	const maxPassphrases = 2 // each attempt is slow on purpose
	if !idPattern.MatchString(request.Volume) || len(request.Passphrases) > maxPassphrases {
		return none, errNoMirror
	}
	m, _, err := load[mirror](ctx, x.store, mirrorKey(p.Name, request.Volume))
	if err != nil || m.Role != standby || !m.Locked {
		return none, err
	}
	request.Volume = m.Volume
	_, err = x.unlock(ctx, request)
	return none, err
}

func (x *session) unlockRecord(ctx context.Context, peer, kind, name string, passphrases [][]byte) error {
	r, err := x.volumes.Record(ctx, storage.RBD, kind, name)
	if err != nil || r.Context[volumeid.SenderKey] == "" {
		return err
	}
	for _, passphrase := range append(slices.Clone(passphrases), nil) {
		if err := x.csi.Rewrap(ctx, peer, r.Handle(storage.ClusterID(x.FSID)).String(), passphrase); !errors.Is(err, fault.Denied) {
			return err
		}
	}
	return fault.New(fault.Denied, "the passphrase does not open %s %s: if it has changed, export the keys again", kind, name)
}
