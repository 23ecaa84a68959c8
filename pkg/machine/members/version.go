package members

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// Support is the part of a report that tells the cluster version that a supervisor supports.
type Support struct {
	ClusterVersion clusterversion.Version `json:"cluster_version,omitempty"`
	// clusterversion.Oldest reports these fields instead, and requires them before it uses its newer features.
	BackupFormat int  `json:"backup_format,omitempty"`
	ShareFormat  int  `json:"share_format,omitempty"`
	StandsIn     bool `json:"stands_in,omitempty"`
}

// oldestBackupFormat distinguishes clusterversion.Oldest from the versions before it.
const oldestBackupFormat = 4

func ownSupport() Support {
	return Support{ClusterVersion: clusterversion.Current, BackupFormat: oldestBackupFormat, ShareFormat: 2, StandsIn: true}
}

func (s Support) version() clusterversion.Version {
	if s.BackupFormat < oldestBackupFormat {
		return max(s.ClusterVersion, clusterversion.TooOld)
	}
	return max(s.ClusterVersion, clusterversion.Oldest)
}

// versionOf goes by the last report of another machine, even if that machine is down.
func (s *Member) versionOf(m roster.Machine) clusterversion.Member {
	member := clusterversion.Member{Name: "machine " + m.Name}
	if state := s.peers.state(m); !state.Seen.IsZero() {
		member.Version = state.Report.version()
	}
	return member
}

func (s *Member) surveyMachines() clusterversion.State {
	var list []clusterversion.Member
	r := s.Roster()
	for _, m := range r.Machines {
		if m.Name != s.Name && m.Stage != roster.Removed {
			list = append(list, s.versionOf(m))
		}
	}
	return clusterversion.Survey(r.ClusterVersion(), list)
}

// ClusterVersion names the machines that hold the version back. If there are none, the leader names the coordinators and agents that do.
func (s *Member) ClusterVersion() clusterversion.State {
	state := s.surveyMachines()
	if last := s.leader.version.Load(); state.CanRise() && s.Leads() && last != nil {
		state.Behind = last.Behind
	}
	return state
}

// CheckPeersSupported returns an error if another machine has just responded, and is too old to run beside this one.
func (s *Member) CheckPeersSupported() error {
	for _, m := range s.Others() {
		if s.peers.state(m).Err == nil && s.versionOf(m).Version == clusterversion.TooOld {
			return tooOldError(m.Name)
		}
	}
	return nil
}

// CheckRunningVersion returns an error if the supervisor that runs in dir is too old for an upgrade while the cluster runs. certs is the
// directory of the member's certificate.
func CheckRunningVersion(ctx context.Context, dir, certs, name string) error {
	r, err := ReadRoster(dir)
	if err != nil || len(r.Machines) == 1 || r.Machine(name) == nil {
		return err
	}
	store, err := pki.Open(certs)
	if err != nil {
		return err
	}
	me := r.Machine(name)
	client := &http.Client{Transport: jsonrpc.TLSTransport(me.At(me.Ports.Supervisor), store.Client(pki.HTTP, pki.Member, name))}
	defer client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, 3*PeerTimeout)
	defer cancel()
	// A supervisor that does not respond on the network, as after a lost address, must still be able to get a fix.
	if report, err := callReport.Call(ctx, client, reportRequest{Roster: r.Version}); err == nil && !report.Revoked &&
		report.version() == clusterversion.TooOld {
		return tooOldError(name)
	}
	return nil
}

func tooOldError(machine string) error {
	return fault.New(fault.Precondition, "machine %s runs a Holdfast that is too old to run beside this one. On "+
		"each machine, unmount the volumes and run `holdfast down`. Then install this version on all, and run `holdfast up` on each",
		machine)
}

// raiseVersion has the coordinators raise the cluster version once all machines support it, and copies it into the roster.
func (p *pass) raiseVersion(ctx context.Context) error {
	if len(p.surveyMachines().Behind) > 0 {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	state, err := p.api.RaiseVersion(asking)
	if errors.Is(err, fault.Unsupported) {
		state, err = clusterversion.Survey(clusterversion.Oldest,
			[]clusterversion.Member{{Name: "the coordinator on " + p.Name, Version: clusterversion.Oldest}}), nil
	}
	if err != nil {
		return err
	}
	p.leader.version.Store(&state)
	if state.Version <= p.Roster().ClusterVersion() {
		return nil
	}
	return p.ChangeRoster(ctx, "", func(r *roster.Roster) error {
		r.RaiseVersion(state.Version)
		return nil
	})
}
