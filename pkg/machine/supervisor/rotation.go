package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/keyrotation"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/settingscopy"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// This file connects package keyrotation to the machine.

func (in *installation) secretFiles() keyrotation.Files {
	f := keyrotation.Files{Dir: in.dir, CA: in.coordinatorDir(caDir), CoordinatorKey: in.coordinatorKey()}
	if in.isMember() {
		f.Member, f.ListedKey = in.coordinatorDir(memberDir), in.self().NextKey
	}
	return f
}

func (s *Supervisor) newRotator() *keyrotation.Rotator {
	host := &rotationHost{
		installation: s.installation, life: s.life, processes: s.processes, attachments: s.attachments, access: s.access, s3: s.s3,
		protection: s.protection, mounts: s.mounts, shares: s.shares, settings: s.settings.copy,
	}
	r := &keyrotation.Rotator{
		Files: s.secretFiles(), Name: s.state.NodeName, Address: s.state.Address, FSID: s.state.FSID, Machine: host, Ceph: host, Log: s.tools.Log,
	}
	if s.isMember() {
		r.Name, r.Members = s.state.Member, s.member
	}
	return r
}

// switchKeys applies a key rotation that Ceph has committed. The startup then starts all daemons again.
func (l *loader) switchKeys(ctx context.Context) error {
	switched, err := keyrotation.Switch(l.secretFiles(), func() error {
		ctx := context.WithoutCancel(ctx)
		// A volume is attached only if the machine has restarted its supervisor just before the commit.
		err := l.attachments.stopAndRelease(ctx, l.processes, supervisorapi.DownRequest{Force: true})
		if err == nil {
			err = l.processes.stopGroups(ctx, func(string) bool { return true })
		}
		if err == nil && l.isMember() {
			err = l.processes.stopUnlisted(ctx, &roster.Roster{}, l.self())
		}
		return errors.Join(err, gateway.DiscardCertificate(l.dir), s3.Forget(l.dir), l.pageConfig().DiscardCertificate())
	})
	if err != nil || !switched {
		return err
	}
	return l.issuer.certify(time.Now())
}

// rotationHost is the keyrotation.Machine and the keyrotation.Ceph of this supervisor.
type rotationHost struct {
	*installation
	life        *lifecycle
	processes   *processes
	attachments *attachments
	access      *cephAccess
	s3          *gateway.Gateway
	protection  protection
	mounts      *mounts.Watch
	shares      fileShares
	settings    *settingscopy.Copy
}

func (h *rotationHost) IsUp() bool { return h.life.isUp() }

func (h *rotationHost) MissingMounts() (list []string) {
	for _, m := range h.mounts.Current(true) {
		if m.State != csiclient.MountWorks && !mounts.ChangedElsewhere(m.Failure) {
			list = append(list, m.Message())
		}
	}
	return list
}

func (h *rotationHost) MissingShares() (list []string) {
	for _, check := range h.shares.Checks() {
		list = append(list, check.Message)
	}
	return list
}

func (h *rotationHost) ShareClients(ctx context.Context) []string { return h.shares.Connections(ctx) }

func (h *rotationHost) Restart() {
	if !h.life.isStopping() { // the next `up` continues
		h.life.restartSupervisor(h.tools.RestartSignal)
	}
}

func (h *rotationHost) ReloadTrust() error {
	if h.member.Cert == nil {
		return nil
	}
	return h.member.Cert.Reload()
}

func (h *rotationHost) CheckRestart(ctx context.Context) ([]string, error) {
	if err := cmp.Or(h.checkStartable(), h.checkNoUpgrade(ctx)); err != nil {
		return nil, err
	}
	if err := h.processes.findStrayFiles(func(string) bool { return true }).refusal(); err != nil {
		return nil, err
	}
	u, err := h.attachments.mountHost().Usage()
	return u.Visible(), err
}

// checkNoUpgrade refuses if a restart would change the daemons' release of Ceph, which cannot be undone and needs an order.
func (h *rotationHost) checkNoUpgrade(ctx context.Context) error {
	installed, err := runnableCeph(ctx, h.tools.Runner)
	last, unknown := h.lastRelease()
	if last = cmp.Or(last, h.requiredRelease(), installed.Major); err != nil || unknown != nil || last == installed.Major {
		return errors.Join(err, unknown)
	}
	return fault.New(fault.Precondition, "Ceph %s is installed, and the cluster runs Ceph %d: finish that upgrade as `holdfast status` "+
		"proposes, or install Ceph %[2]d again", installed, last)
}

func (h *rotationHost) Pause(ctx context.Context, remount bool) error {
	h.protection.Interrupt(ctx, backupPause)
	if err := h.shares.Pause(ctx); err != nil {
		return err
	}
	if err := h.attachments.stopAndRelease(ctx, h.processes, supervisorapi.DownRequest{Force: remount}); err != nil {
		return err
	}
	return s3.Forget(h.dir) // the key is about to change
}

func (h *rotationHost) Connect(ctx context.Context) (ceph.Cluster, error) {
	return h.access.connect(ctx)
}

func (h *rotationHost) AcceptsAdminKey(ctx context.Context, key storage.Secret) bool {
	_, err := h.access.dialAsAdmin(ctx, key)
	return err == nil
}

func (h *rotationHost) ReplaceServiceKeys(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	c, err := h.access.connect(ctx)
	if err != nil {
		return err
	}
	pools, err := c.Pools(ceph.Fresh(ctx))
	if err == nil && slices.ContainsFunc(pools, func(p ceph.PoolInfo) bool { return p.Name == s3.RootPool }) {
		err = h.s3.RenewAdministrator(ctx)
	}
	if err != nil {
		return fmt.Errorf("replace the key of the S3 administrator: %w", err)
	}
	return h.settings.PrepareRotation(ctx, id)
}
