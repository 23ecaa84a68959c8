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
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage"
)

// This file creates the parts of the supervisor, and gives each the others that it needs.

// newSupervisor creates the parts that do not depend on the directory's state.
func newSupervisor(dir string, tools Tools) *Supervisor {
	in := &installation{tools: tools, dir: dir, paths: config.Paths{Dir: dir}}
	s := &Supervisor{installation: in, children: child.NewTable(in.paths, tools.Log), own: &ownReport{}, probing: keylock.New()}
	s.life = &lifecycle{
		log: tools.Log, started: time.Now(), stopping: make(chan supervisorapi.DownRequest, 1), phase: statusapi.StateStarting, events: newHub(),
	}
	s.access, s.issuer = &cephAccess{installation: in}, &issuer{installation: in}
	s.processes = &processes{installation: in, children: s.children, life: s.life}
	s.attachments = &attachments{installation: in, life: s.life}
	s.csi = &csiConfig{installation: in, life: s.life, access: s.access}
	s.mounts, s.options = &mounts.Watch{Dir: dir, Log: tools.Log}, &optionWatch{installation: in}

	inspector := &osdInspector{installation: in, children: s.children, processes: s.processes}
	s.observer = &observer{
		installation: in, life: s.life, access: s.access, processes: s.processes, inspector: inspector, attachments: s.attachments,
		tally: volumeTally{volumes: uncounted}, freeSpace: filesystem.FreeSpace,
	}
	s.observer.ceph.OwnDisks, s.observer.ceph.Propose = inspector.disksOfOSDs, s.observer.withoutPolicy

	keys := &keyRenewal{installation: in, children: s.children, life: s.life, access: s.access, processes: s.processes}
	s.s3Host = &gatewayHost{installation: in, access: s.access, life: s.life}
	s.follower = &rosterFollower{
		installation: in, life: s.life, processes: s.processes, own: s.own, issuer: s.issuer, csi: s.csi, access: s.access,
		children: s.children, keys: keys, s3Host: s.s3Host,
	}
	s.startup = &startup{
		installation: in, processes: s.processes, life: s.life, children: s.children, keys: keys, access: s.access, csi: s.csi,
		s3Host: s.s3Host, inspector: inspector, issuer: s.issuer, follower: s.follower, mounts: s.mounts, bootedAfter: map[string]int{},
	}
	in.member = members.New(members.Config{Dir: dir, Runner: tools.Runner, Log: tools.Log},
		&ownMachine{installation: in, own: s.own, processes: s.processes, inspector: inspector, follower: s.follower, life: s.life},
		&ownCluster{installation: in, access: s.access, observer: s.observer})
	s.network = &members.Encryption{Member: in.member, Host: encryptionHost{in, s.attachments}}
	s.inviter = &inviter{installation: in, access: s.access}
	s.rescue = &quorumRescue{installation: in, access: s.access, follower: s.follower, children: s.children}
	return s
}

func (s *Supervisor) newLoader() *loader {
	return &loader{
		installation: s.installation, attachments: s.attachments, processes: s.processes, life: s.life, access: s.access, issuer: s.issuer,
		children: s.children,
	}
}

// assemble creates the parts that need the loaded state.
func (s *Supervisor) assemble() {
	log := s.tools.Log
	if file := s.client.Load(); file != nil { // several machines may share a client
		s.probe.Namespace, s.probe.Object = file.Name.ProbeNamespace(), s.state.NodeName
	} else {
		s.probe.Object = s.state.Member
	}
	upkeep := newUpkeep(log, s.isMember())
	s.observer.upkeep, s.member.Upkeep = upkeep, upkeep
	s.sharing = &mounts.Shared{Machine: mounts.Machine{Name: s.state.Member, Dir: s.dir, AttachDir: s.attachDir(), Connect: s.access.connect}}
	s.settings = newSettingsSync(s.installation, s.access, s.life)
	s.notifier, s.protection, s.shares = s.newNotifier(), s.newProtection(), s.newShares()
	s.mirrors = s.newMirroring()
	s.startup.awaitShares, s.startup.restoreSettings = s.shares.Await, s.settings.restore
	s.observer.restartDaemons = s.follower.restartDaemons

	s.s3 = gateway.New(gateway.Config{
		Ceph: s.config, CADir: s.coordinatorDir(caDir), Children: s.children, Runner: s.tools.Runner, Log: log,
	}, s.s3Host, s.s3Host)
	s.s3Host.s3, s.rotator = s.s3, s.newRotator()

	config := s.pageConfig()
	config.Children, config.Events = s.children, s.gap.events()
	config.IsMember, config.Backups, config.Connect = s.isMember(), s.protection, s.access.connect
	config.SharedVolumes = s.shares.Volumes
	source := &pageSource{installation: s.installation, life: s.life, notifier: s.notifier, describe: s.describeForPage}
	s.ui = webpage.New(config, source, source)
}

// memberLoops returns the concurrent jobs that only a member has.
func (s *Supervisor) memberLoops() []func(context.Context) {
	in := s.installation
	removals := &removalWatch{installation: in, access: s.access, children: s.children, processes: s.processes}
	histories := &historyWatch{installation: in, observer: s.observer, access: s.access, follower: s.follower, life: s.life}
	tuner := &tuningWatch{
		installation: in, own: s.own, children: s.children, tuning: members.Tuning{Paths: s.paths}, settled: map[config.Ref]bool{},
	}
	return []func(context.Context){
		s.member.WatchPeers, s.member.Lead, s.follower.followRoster, removals.watchMonitorRemovals, histories.watchHistory, tuner.watchTuning,
		tuner.watchConnections, s.watchProblems,
	}
}
