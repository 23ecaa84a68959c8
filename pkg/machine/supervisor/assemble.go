package supervisor

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/membership"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage"
)

// This file creates the parts of the supervisor, and gives each the others that it needs.

// newSupervisor creates the parts that do not depend on the directory's state.
func newSupervisor(dir string, tools installation.Tools) *Supervisor {
	in := &installation.Installation{Tools: tools, Dir: dir, Paths: config.Paths{Dir: dir}}
	s := &Supervisor{in: in, children: child.NewTable(in.Paths, tools.Log), own: &membership.OwnReport{}, wiper: &wiper{in}}
	s.life = &installation.Lifecycle{
		Log: tools.Log, Started: time.Now(), Stopping: make(chan supervisorapi.DownRequest,
			1), Phase: statusapi.StateStarting, Events: installation.NewHub(),
	}
	s.access, s.issuer = &installation.CephAccess{Installation: in}, &installation.Issuer{Installation: in}
	s.processes = &services.Processes{In: in, Children: s.children, Life: s.life}
	s.attachments = &services.Attachments{Installation: in, Life: s.life}
	s.csi = &services.CSIConfig{Installation: in, Life: s.life, Access: s.access}
	s.mounts, s.options = &mounts.Watch{Dir: dir, Log: tools.Log}, &optionWatch{Installation: in}

	inspector := &services.OSDInspector{Installation: in, Children: s.children, Processes: s.processes}
	s.observer = &observer{
		in: in, life: s.life, access: s.access, processes: s.processes, inspector: inspector, attachments: s.attachments,
		tally: volumeTally{volumes: uncounted}, freeSpace: filesystem.FreeSpace,
	}
	s.observer.ceph.OwnDisks, s.observer.ceph.Propose = inspector.DisksOfOSDs, s.observer.withoutPolicy
	s.observer.ceph.ListsNewOSDs = func() bool { return hasOldMembers(in) }
	s.prober = &prober{access: s.access, life: s.life, observer: s.observer, probing: keylock.New()}
	s.clients, s.hangDetector = &clientAdmin{Installation: in, access: s.access}, &hangDetector{Installation: in, children: s.children}

	keys := &services.KeyRenewal{Installation: in, Children: s.children, Life: s.life, Access: s.access, Processes: s.processes}
	s.s3Host = &services.GatewayHost{Installation: in, Access: s.access, Life: s.life}
	s.follower = &membership.RosterFollower{
		Installation: in, Life: s.life, Processes: s.processes, Own: s.own, Issuer: s.issuer, CSI: s.csi, Access: s.access,
		Children: s.children, Keys: keys, S3Host: s.s3Host,
	}
	s.startup = &startup{
		in: in, processes: s.processes, life: s.life, children: s.children, keys: keys, access: s.access, csi: s.csi,
		s3Host: s.s3Host, inspector: inspector, issuer: s.issuer, follower: s.follower, mounts: s.mounts, bootedAfter: map[string]int{},
	}
	in.Member = members.New(members.Config{Dir: dir, Runner: tools.Runner, Log: tools.Log},
		&ownMachine{Installation: in, own: s.own, processes: s.processes, inspector: inspector, follower: s.follower, life: s.life},
		&ownCluster{Installation: in, access: s.access, observer: s.observer})
	s.network = &members.Encryption{Member: in.Member, Host: encryptionHost{in, s.attachments}}
	s.inviter = &membership.Inviter{Installation: in, Access: s.access}
	s.rescue = &membership.QuorumRescue{Installation: in, Access: s.access, Follower: s.follower, Children: s.children}
	return s
}

func (s *Supervisor) newLoader() *loader {
	return &loader{
		Installation: s.in, attachments: s.attachments, processes: s.processes, life: s.life, access: s.access, issuer: s.issuer,
		children: s.children,
	}
}

// assemble creates the parts that need the loaded state.
func (s *Supervisor) assemble() {
	log := s.in.Tools.Log
	if file := s.in.Client.Load(); file != nil { // several machines may share a client
		s.prober.probe.Namespace, s.prober.probe.Object = file.Name.ProbeNamespace(), s.in.State.NodeName
	} else {
		s.prober.probe.Object = s.in.State.Member
	}
	upkeep := services.NewUpkeep(log, s.in.IsMember())
	s.observer.upkeep, s.in.Member.Upkeep = upkeep, upkeep
	s.sharing = &mounts.Shared{Machine: mounts.Machine{Name: s.in.State.Member, Dir: s.in.Dir, Connect: s.access.Connect}}
	s.settings = newSettingsSync(s.in, s.access, s.life)
	s.notifier, s.protection, s.shares = s.newNotifier(), s.newProtection(), s.newShares()
	s.mirrors = s.newMirroring()
	s.startup.awaitShares, s.startup.restoreSettings = s.shares.Await, s.settings.restore
	s.observer.restartDaemons = s.follower.RestartDaemons

	s.s3 = gateway.New(gateway.Config{
		Ceph: s.in.Config, CADir: s.in.CoordinatorDir(installation.CADir), Children: s.children, Runner: s.in.Tools.Runner, Log: log,
	}, s.s3Host, s.s3Host)
	s.s3Host.S3, s.rotator = s.s3, s.newRotator()

	config := s.in.PageConfig()
	config.Children, config.Events = s.children, s.gap.events()
	config.IsMember, config.Backups, config.Connect = s.in.IsMember(), s.protection, s.access.Connect
	config.SharedVolumes = s.shares.Volumes
	source := &pageSource{Installation: s.in, life: s.life, notifier: s.notifier, describe: s.describeForPage}
	s.ui = webpage.New(config, source, source)
}

// memberLoops returns the concurrent jobs that only a member has.
func (s *Supervisor) memberLoops() []func(context.Context) {
	in := s.in
	removals := &membership.RemovalWatch{Installation: in, Access: s.access, Children: s.children, Processes: s.processes}
	histories := &historyWatch{Installation: in, observer: s.observer, access: s.access, follower: s.follower, life: s.life}
	tuner := &membership.TuningWatch{
		Installation: in, Own: s.own, Children: s.children, Tuning: members.Tuning{Paths: s.in.Paths}, Settled: map[config.Ref]bool{},
	}
	return []func(context.Context){
		s.in.Member.WatchPeers, s.in.Member.Lead, s.follower.FollowRoster, removals.WatchMonitorRemovals, histories.watchHistory,
		tuner.WatchTuning,
		tuner.WatchConnections, s.watchProblems,
	}
}
