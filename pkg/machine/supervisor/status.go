package supervisor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Status returns the cluster's current status.
func (s *Supervisor) Status(ctx context.Context) *statusapi.Status {
	s.observer.refresh(ctx)
	return s.observedStatus(ctx, 0)
}

// polledStatus is Status for notifications, metrics and probes. They never stop polling, so they do not make a large cluster count its
// volumes more often than an idle one.
func (s *Supervisor) polledStatus(ctx context.Context) *statusapi.Status {
	_, volumes, _ := s.observer.snapshot()
	if idlePause(volumes) <= countInterval {
		return s.Status(ctx)
	}
	s.observer.refreshObservation(ctx)
	return s.observedStatus(ctx, idlePause(volumes))
}

// observedStatus builds the status from the last observation. The number of unexported keys may be older than usual by extraAge.
func (s *Supervisor) observedStatus(ctx context.Context, extraAge time.Duration) *statusapi.Status {
	if s.life.isUp() && s.probeResult() == health.ProbeMissing { // no recent probe: the cluster was full or the machine suspended
		s.awaitProbe(ctx, statusPollTimeout)
	}
	seen, volumes, err := s.observer.snapshot()
	seen = s.observer.withFreeSpace(seen)
	st := &statusapi.Status{
		FSID: s.state.FSID, DataDir: s.dir, CephConf: s.paths.Conf(),
		CSI:        statusapi.CSI{RBDSocket: s.rbdSocket(), CephFSSocket: s.cephfsSocket(), Dir: s.csiDir()},
		MetricsURL: supervisorapi.MetricsURL(s.metricsAddress()),
		ObservedAt: seen.At, AgeSeconds: time.Since(seen.At).Seconds(), Volumes: volumes,
		Checks: []health.Check{}, Pools: []statusapi.Pool{}, OSDs: statusapi.OSDs{List: []statusapi.OSD{}},
	}
	if seen.At.IsZero() {
		st.AgeSeconds = -1
	}
	f := facts{observed: seen, err: err, dir: s.dir, probe: s.probeResult(), client: s.client.Load()}
	if s.isClient() {
		st.Client, st.CephConf = s.state.Client, ""
	}
	if s.isMember() {
		st.Machines = s.machines(ctx, seen, err)
		f.machines, f.others, f.maintenance = st.Machines, s.member.ProblemsOfOthers(), plannedOutage(st.Machines, s.roster(), seen)
	}
	f.noAgent = len(s.agentOSDs()) > 0 && !s.own.paused.Load() && !listen.IsListening(ctx, agentapi.Socket(s.dir))
	for _, id := range seen.DownOSDs() {
		if !s.hasOSD(id) {
			f.absentOSDs = append(f.absentOSDs, config.OSDRef(id).Name())
		}
	}
	s.readMachine(ctx, &f)
	if st.State, st.Daemons = f.state, f.daemons; s.state.CSI && st.State == statusapi.StateUp {
		f.orphans = s.observer.orphanCount()
	}
	untested := s.areKeysUntested()
	f.unexported = s.unexportedKeys(ctx, err == nil && st.State == statusapi.StateUp, extraAge)
	f.unexported.whyNotCopied = s.settings.whyNotCopied()
	f.locked, f.lockedErr = s.locked.snapshot(), s.locked.lastError()
	if untested && f.unexported.volumes > 0 { // these volumes may need an import instead of an export
		f.unexported.volumes, f.lockedErr = 0, cmp.Or(f.lockedErr, errKeysUntested)
	}
	st.Protected, f.backups = s.protection.Status()
	st.Mirrors, f.mirrors = s.mirrors.Status()
	st.MirrorPeers = s.mirrors.Peers()
	f.shares, f.network = s.shareChecks(f), append(f.network, s.plainNetworkChecks()...)
	s.fill(st, seen)
	st.S3 = s.s3.Status()
	report := f.report()
	st.Health, st.Checks, st.Verdict = report.Health, report.Checks, report.Verdict
	return st
}

// readMachine adds the facts that only this machine knows. It does not contact Ceph.
func (s *Supervisor) readMachine(ctx context.Context, f *facts) {
	if isAddressLost(s.state.Address) {
		f.lostAddress = s.state.Address
	}
	if s.isMember() {
		f.holds, f.cached = s.history().Holds(), s.sharing.PageCache.Notes()
		f.network, f.unfinalized = s.network.Checks(), s.member.UpgradeChecks()
	} else if !s.isClient() {
		f.outdated = s.processes.outdated()
	}
	if !s.isClient() {
		f.rotation = append(s.rotator.Checks(ctx), rescueCopyChecks(s.dir)...)
		f.repairs = s.observer.upkeep.Checks()
	}
	f.whySmallCaches, f.smallCaches = sizing.Read(s.paths).WhySmallCaches(), s.options.smallCaches()
	f.state, f.startupErr = s.life.current()
	f.daemons, f.looping = s.children.List()
	if s.state.CSI && f.state == statusapi.StateUp {
		for _, socket := range []string{s.rbdSocket(), s.cephfsSocket()} {
			if !listen.IsListening(ctx, socket) {
				f.unresponsiveSockets = append(f.unresponsiveSockets, socket)
			}
		}
		s.mounts.Refresh(ctx)
	}
	if s.state.CSI && (f.state == statusapi.StateUp || f.state == statusapi.StateStarting) {
		f.mounts = s.mounts.Current(f.state == statusapi.StateUp)
	}
	f.certificates, f.undelivered, f.hung = s.certificateChecks(time.Now()), s.notifyChecks(), s.hangs.checks(f.daemons)
}

// fill copies Ceph's data into the status.
func (s *Supervisor) fill(st *statusapi.Status, seen observation) {
	stores := map[int]string{}
	for _, osd := range s.ownOSDs() {
		stores[osd.ID] = s.state.store(s.dir, osd)
	}
	for _, osd := range seen.OSDMap.OSDs {
		usage := seen.Usage[osd.ID]
		st.OSDs.List = append(st.OSDs.List, statusapi.OSD{
			ID: osd.ID, Up: osd.Up == 1, In: osd.In == 1, Store: stores[osd.ID],
			Used: usage.Used * 1024, Size: usage.KB * 1024,
		})
		st.OSDs.Total++
		st.OSDs.Up += osd.Up
		st.OSDs.In += osd.In
	}
	for _, p := range seen.Pools {
		st.Pools = append(st.Pools, statusapi.Pool{
			Name: p.Name, Size: p.Size, MinSize: p.MinSize, PGs: p.PGs, Stored: int64(p.Stored),
			MaxAvail: int64(p.MaxAvail), Full: p.Full, Applications: p.Applications, Automatic: slices.Contains(seen.Copies.Automatic, p.Name),
		})
	}
	pg := seen.Status.PGMap
	st.Capacity = statusapi.Capacity{Total: pg.Total, Used: pg.Used, Avail: pg.Avail, HostFree: int64(seen.hostFree)}
}
