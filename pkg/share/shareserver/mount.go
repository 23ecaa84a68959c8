package shareserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/smbfiles"
)

// mount is a share's volume. Samba serves it, and it shows the free space and whether CephFS responds.
type mount struct {
	fuse
	share share.Share
	// earlier is the volume's subvolume group, read-only. It runs only for the Previous Versions from before a rollback.
	earlier fuse

	inspector *inspector       // it belongs to the measurement in progress
	probing   chan measurement // nil unless a measurement is in progress
	last      measurement
	watcher   *smbfiles.Watcher
}

func newMount(s share.Share, user string, log *slog.Logger) *mount {
	log = log.With(logging.KeyName, s.Name)
	earlier := fmt.Sprint("earlier-", s.ID)
	return &mount{
		fuse:      fuse{program: program{log: log}, dir: mountPoint(s.ID), client: cephClient{name: user}},
		earlier:   fuse{program: program{log: log}, dir: privateDir + "/" + earlier, client: cephClient{name: earlier}},
		inspector: &inspector{versions: newVersions(s.ID)},
	}
}

func mountPoint(id share.ID) string { return fmt.Sprintf("%s/%d", publicDir, id) }

func (m *mount) needsEarlier() bool { return m.share.SMB != nil && len(m.share.Volume.Earlier) > 0 }

func (m *mount) start() {
	v, user := m.share.Volume, m.client.name
	m.fuse.start(user, v.Filesystem, v.Path)
	if m.needsEarlier() {
		m.earlier.start(user, v.Filesystem, path.Dir(path.Dir(v.Path)), "-o", "ro")
	}
}

func (m *mount) stop(grace time.Duration) {
	if m.watcher != nil {
		m.watcher.Cancel()
	}
	m.earlier.stop(min(grace, time.Second))
	m.fuse.stop(grace)
	if m.probing != nil {
		<-m.probing // it fails now
	}
	if m.watcher != nil {
		m.watcher.Wait()
	}
	m.inspector.close()
	m.probing, m.watcher, m.last, m.responded = nil, nil, measurement{}, time.Time{}
}

// check stops a mount that cannot work again.
func (m *mount) check(ctx context.Context) {
	if e := &m.earlier; e.process != nil && (!m.needsEarlier() || e.fail(e.checkExit()) || e.fail(e.client.check(ctx))) {
		e.stop(0)
	}
	if m.process != nil && (m.fail(m.checkExit()) || m.fail(m.client.check(ctx)) || m.fail(m.measure())) {
		m.stop(0)
	}
}

// isMeasured reports whether the last measurement is complete, and was made with the current settings.
func (m *mount) isMeasured() bool {
	return m.last.preparation == preparationOf(m.share) && (!m.last.lacksEarlier || m.earlier.failure != nil)
}

// measure inspects the volume in the background, because that blocks while CephFS does.
func (m *mount) measure() error {
	if m.probing == nil {
		if time.Since(m.responded) < probeInterval && m.isMeasured() {
			return nil
		}
		m.probing = make(chan measurement, 1)
		go func(result chan<- measurement, s share.Share) { result <- m.inspector.measure(s, m.dir, m.earlier.dir) }(m.probing, m.share)
	}
	select {
	case got := <-m.probing:
		m.probing = nil
		if got.err == nil {
			m.last, m.responded, m.failure = got, time.Now(), nil
			m.watchFiles()
			if !got.lacksEarlier {
				m.earlier.failure = nil
			}
		} else if !errors.Is(got.err, errNotMounted) || !m.responded.IsZero() {
			return fmt.Errorf("check the volume: %w", got.err)
		}
	case <-time.After(time.Second / 4):
	}
	return nil
}

// watchFiles leaves the watcher of a share that has lost SMB running, without changes: it can be awaited only after the mount has stopped.
func (m *mount) watchFiles() {
	switch {
	case m.watcher != nil:
		m.watcher.SetScope(m.last.scope)
	case m.share.SMB != nil:
		m.watcher = smbfiles.Watch(m.inspector.rootPath(), m.last.scope)
	}
}

// reasonStalled is the reason of a mount that works again when CephFS does. Its clients keep their files open meanwhile.
const reasonStalled = "CephFS does not respond"

func (m *mount) status(recorded []ceph.ClientAddress) share.Status {
	switch {
	case m.responded.IsZero() || !slices.Contains(recorded, m.client.address):
		return m.pending("the volume is being mounted")
	case m.probing != nil && time.Since(m.responded) > 2*probeInterval:
		return share.Status{State: share.Unavailable, Reason: reasonStalled}
	}
	return available()
}

// versionsProblem returns why Previous Versions are missing.
func (m *mount) versionsProblem() error {
	if m.last.lacksEarlier {
		return m.earlier.failure // nil while it starts
	}
	return m.last.versionsErr
}
