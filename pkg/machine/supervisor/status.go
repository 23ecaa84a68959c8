package supervisor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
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
	if idlePause(volumes) <= installation.CountInterval {
		return s.Status(ctx)
	}
	s.observer.refreshObservation(ctx)
	return s.observedStatus(ctx, idlePause(volumes))
}

// observedStatus builds the status from the last observation. The number of unexported keys may be older than usual by extraAge.
func (s *Supervisor) observedStatus(ctx context.Context, extraAge time.Duration) *statusapi.Status {
	if s.life.IsUp() && s.prober.probeResult() == health.ProbeMissing { // no recent probe: the cluster was full or the machine suspended
		s.prober.awaitProbe(ctx, installation.StatusPollTimeout)
	}
	seen, volumes, err := s.observer.snapshot()
	seen = s.observer.withFreeSpace(seen)
	st := &statusapi.Status{
		FSID: s.in.State.FSID, DataDir: s.in.Dir, CephConf: s.in.Paths.Conf(),
		CSI:        statusapi.CSI{RBDSocket: s.in.RBDSocket(), CephFSSocket: s.in.CephFSSocket(), Dir: s.in.CSIDir()},
		MetricsURL: supervisorapi.MetricsURL(s.in.MetricsAddress()),
		ObservedAt: seen.At, AgeSeconds: time.Since(seen.At).Seconds(), Volumes: volumes,
		Checks: []health.Check{}, Pools: []statusapi.Pool{}, OSDs: statusapi.OSDs{List: []statusapi.OSD{}},
	}
	if seen.At.IsZero() {
		st.AgeSeconds = -1
	}
	f := verdict.Facts{Observed: seen, Err: err, Dir: s.in.Dir, Probe: s.prober.probeResult(), Client: s.in.Client.Load()}
	if s.in.IsClient() {
		st.Client, st.CephConf = s.in.State.Client, ""
	}
	if s.in.IsMember() {
		st.Machines = s.machines(ctx, seen, err)
		f.Machines, f.Others, f.Maintenance = st.Machines, s.in.Member.ProblemsOfOthers(), plannedOutage(st.Machines, s.in.Roster(), seen)
	}
	f.NoAgent = len(s.in.AgentOSDs()) > 0 && !s.own.Paused.Load() && !listen.IsListening(ctx, agentapi.Socket(s.in.Dir))
	for _, id := range seen.DownOSDs() {
		if !s.in.HasOSD(id) {
			f.AbsentOSDs = append(f.AbsentOSDs, config.OSDRef(id).Name())
		}
	}
	s.readMachine(ctx, &f)
	if st.State, st.Daemons = f.State, f.Daemons; s.in.State.CSI && st.State == statusapi.StateUp {
		f.Orphans = s.observer.orphanCount()
	}
	untested := s.areKeysUntested()
	f.UnexportedKeys = s.unexportedKeys(ctx, err == nil && st.State == statusapi.StateUp, extraAge)
	f.UnexportedKeys.WhyNotCopied = s.settings.whyNotCopied()
	f.Locked, f.LockedErr = s.locked.snapshot(), s.locked.lastError()
	if untested && f.UnexportedKeys.Volumes > 0 { // these volumes may need an import instead of an export
		f.UnexportedKeys.Volumes, f.LockedErr = 0, cmp.Or(f.LockedErr, verdict.ErrKeysUntested)
	}
	st.Protected, f.Backups = s.protection.Status()
	st.Mirrors, f.Mirrors = s.mirrors.Status()
	st.MirrorPeers = s.mirrors.Peers()
	f.Shares, f.Network = s.shareChecks(f), append(f.Network, plainNetworkChecks(s.in)...)
	s.fill(st, seen)
	if st.S3 = s.s3.Status(); st.S3 != nil {
		st.S3.WithoutBackup = backups.BucketsWithoutBackup(s.s3.Buckets(), st.Protected)
		f.Backups = append(f.Backups, backups.BucketChecks(s.s3.Buckets(), f.Command)...)
	}
	report := f.Report()
	st.Health, st.Checks, st.Verdict = report.Health, report.Checks, report.Verdict
	return st
}

// readMachine adds the facts that only this machine knows. It does not contact Ceph.
func (s *Supervisor) readMachine(ctx context.Context, f *verdict.Facts) {
	if installation.IsAddressLost(s.in.State.Address) {
		f.LostAddress = s.in.State.Address
	}
	if s.in.IsMember() {
		f.Holds, f.Cached = s.in.History().Holds(), s.sharing.PageCache.Notes()
		f.Network, f.Unfinalized = s.network.Checks(), s.in.Member.UpgradeChecks()
		f.Versions = admin.VersionChecks(s.in.Member.ClusterVersion(), "start these members, and upgrade Holdfast on them")
	} else if !s.in.IsClient() {
		f.Outdated = s.processes.Outdated()
	}
	if !s.in.IsClient() {
		f.Rotation = append(s.rotator.Checks(ctx), rescueCopyChecks(s.in.Dir)...)
		f.Repairs = s.observer.upkeep.Checks()
	}
	f.WhySmallCaches, f.SmallCaches = sizing.Read(s.in.Paths).WhySmallCaches(), s.options.smallCaches()
	f.State, f.StartupErr = s.life.Current()
	f.Daemons, f.Looping = s.children.List()
	if s.in.State.CSI && f.State == statusapi.StateUp {
		for _, socket := range []string{s.in.RBDSocket(), s.in.CephFSSocket()} {
			if !listen.IsListening(ctx, socket) {
				f.UnresponsiveSockets = append(f.UnresponsiveSockets, socket)
			}
		}
		s.mounts.Refresh(ctx)
		f.KMSErr = kms.Load(installation.KMSPath(s.in.Dir)).Err()
	}
	if s.in.State.CSI && (f.State == statusapi.StateUp || f.State == statusapi.StateStarting) {
		f.Mounts = s.mounts.Current(f.State == statusapi.StateUp)
	}
	f.Certificates, f.Undelivered, f.Hung = s.certificateChecks(time.Now()), s.notifyChecks(), s.hangDetector.hangs.checks(f.Daemons)
}

// fill copies Ceph's data into the status.
func (s *Supervisor) fill(st *statusapi.Status, seen verdict.Observation) {
	stores := map[int]string{}
	for _, osd := range s.in.OwnOSDs() {
		stores[osd.ID] = s.in.State.Store(s.in.Dir, osd)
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
	st.Capacity = statusapi.Capacity{Total: pg.Total, Used: pg.Used, Avail: pg.Avail, HostFree: int64(seen.HostFree)}
}
