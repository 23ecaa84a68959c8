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
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// This file connects package keyrotation to the machine.

func (s *Supervisor) newRotator() *keyrotation.Rotator {
	host := &rotationHost{
		Installation: s.in, life: s.life, processes: s.processes, attachments: s.attachments, access: s.access, s3: s.s3,
		protection: s.protection, mounts: s.mounts, shares: s.shares, settings: s.settings.copy,
	}
	r := &keyrotation.Rotator{
		Files: s.in.SecretFiles(), Name: s.in.State.NodeName, Address: s.in.State.Address, FSID: s.in.State.FSID, Machine: host,
		Ceph: host, Log: s.in.Tools.Log,
	}
	if s.in.IsMember() {
		r.Name, r.Members = s.in.State.Member, s.in.Member
	}
	return r
}

// switchKeys applies a key rotation that Ceph has committed. The startup then starts all daemons again.
func (l *loader) switchKeys(ctx context.Context) error {
	switched, err := keyrotation.Switch(l.SecretFiles(), func() error {
		ctx := context.WithoutCancel(ctx)
		// A volume is attached only if the machine has restarted its supervisor just before the commit.
		err := l.attachments.StopAndRelease(ctx, l.processes, supervisorapi.DownRequest{Force: true})
		if err == nil {
			err = l.processes.StopGroups(ctx, func(string) bool { return true })
		}
		if err == nil && l.IsMember() {
			err = l.processes.StopUnlisted(ctx, &roster.Roster{}, l.Self())
		}
		return errors.Join(err, gateway.DiscardCertificate(l.Dir), s3.Forget(l.Dir), l.PageConfig().DiscardCertificate())
	})
	if err != nil || !switched {
		return err
	}
	return l.issuer.Certify(time.Now())
}

// rotationHost is the keyrotation.Machine and the keyrotation.Ceph of this supervisor.
type rotationHost struct {
	*installation.Installation
	life        *installation.Lifecycle
	processes   *services.Processes
	attachments *services.Attachments
	access      *installation.CephAccess
	s3          *gateway.Gateway
	protection  protection
	mounts      *mounts.Watch
	shares      fileShares
	settings    *settingscopy.Copy
}

func (h *rotationHost) IsUp() bool { return h.life.IsUp() }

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
	if !h.life.IsStopping() { // the next `up` continues
		h.life.RestartSupervisor(h.Tools.RestartSignal)
	}
}

func (h *rotationHost) ReloadTrust() error {
	if h.Member.Cert == nil {
		return nil
	}
	return h.Member.Cert.Reload()
}

func (h *rotationHost) CheckRestart(ctx context.Context) ([]string, error) {
	if err := cmp.Or(h.CheckStartable(), h.checkNoUpgrade(ctx)); err != nil {
		return nil, err
	}
	if err := h.processes.FindStrayFiles(func(string) bool { return true }).Refusal(); err != nil {
		return nil, err
	}
	u, err := h.attachments.MountHost().Usage()
	return u.Visible(), err
}

// checkNoUpgrade refuses if a restart would change the daemons' release of Ceph, which cannot be undone and needs an order.
func (h *rotationHost) checkNoUpgrade(ctx context.Context) error {
	installed, err := installation.RunnableCeph(ctx, h.Tools.Runner)
	last, unknown := h.LastRelease()
	if last = cmp.Or(last, h.RequiredRelease(), installed.Major); err != nil || unknown != nil || last == installed.Major {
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
	if err := h.attachments.StopAndRelease(ctx, h.processes, supervisorapi.DownRequest{Force: remount}); err != nil {
		return err
	}
	return s3.Forget(h.Dir) // the key is about to change
}

func (h *rotationHost) Connect(ctx context.Context) (ceph.Cluster, error) {
	return h.access.Connect(ctx)
}

func (h *rotationHost) AcceptsAdminKey(ctx context.Context, key storage.Secret) bool {
	_, err := h.access.DialAsAdmin(ctx, key)
	return err == nil
}

func (h *rotationHost) ReplaceServiceKeys(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	c, err := h.access.Connect(ctx)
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
