package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

//holdfast:checks one-machine members

// view is this machine's last knowledge of the shares.
type view struct {
	state
	read       time.Time // when the read of the state started
	unreadable error     // of the last attempt
	noAddress  error     // why the address could not be added or removed

	report   report
	reported time.Time
	silence  error // why the holder has sent no report
	failures failures
}

func (v view) hasLease(machine string) bool {
	return isHeldBy(v.state, machine) && time.Since(v.read) <= leaseTime
}

func (v view) statusOf(s share.Share, p share.Protocol) share.Status {
	switch {
	case time.Since(v.read) > leaseTime || time.Since(v.reported) > callTimeout:
		return share.Status{State: share.Unknown, Reason: "Ceph or the shares' server does not respond"}
	case v.silence != nil:
		return share.Status{State: share.Unknown, Reason: v.silence.Error()}
	case v.report.Problem != "":
		return share.Status{State: share.Unavailable, Reason: v.report.Problem}
	}
	return v.report.StatusOf(s.ID, p, v.report.Connected)
}

// hasFault reports whether another machine might serve the shares better.
func (v view) hasFault() bool { return v.silence != nil || v.report.IsUnfit }

func (v view) overview() shareapi.Overview {
	o := shareapi.Overview{Address: v.Address, Shares: []shareapi.Endpoint{}, IsCurrent: true}
	if len(v.Shares) > 0 {
		o.Machine, o.Host, o.Notes, o.IsCurrent = v.Holder, v.report.Host, slices.Clone(v.report.Notes), v.report.Revision >= v.Revision
	}
	if v.Address.IsValid() {
		o.Host = v.Address.Addr().String()
	}
	list := func(s share.Share, statusOf func(share.Share, share.Protocol) share.Status) {
		for _, p := range s.Protocols() {
			e := shareapi.Endpoint{Name: s.Name, Volume: s.Volume.Name, Protocol: p, NFS: s.NFS, Status: statusOf(s, p)}
			if p == share.SMB {
				e.SMB, e.NFS, e.Login = s.SMB, nil, cmp.Or(v.Resolve(*s.SMB).Users()...)
				e.Rights = v.RightsOf(*s.SMB)
			}
			o.Shares = append(o.Shares, e)
		}
	}
	for _, s := range v.Shares {
		if s.IsLeaving() && v.Pause(s.Name) == nil {
			o.Notes = append(o.Notes, fmt.Sprintf("the removal of share %s is not finished: run `holdfast share remove %s`",
				s.Name, shell.Quote(s.Name)))
		}
		list(s, v.statusOf)
	}
	for _, p := range v.Paused {
		list(p.Share, func(share.Share, share.Protocol) share.Status {
			const reason = "it is paused for a rollback of its volume; if that command was interrupted, the share returns within two minutes"
			return share.Status{State: share.Unavailable, Reason: reason, Clients: []string{}}
		})
	}
	return o
}

// Checks returns a health check for each reason that keeps shares from their clients.
func (s *Service) Checks() (list []health.Check) {
	v := s.current()
	action := fmt.Sprintf("see `%s`, and log/shares.out in the data directory of the shares' machine", datadir.Command(s.Dir, "share", "list"))
	check := health.Check{Code: string(codes.ShareDown), Severity: health.Warn, Action: action}
	if errors.Is(v.unreadable, fault.Unsupported) || v.unreadable != nil && v.read.IsZero() && s.Children.HasRecord(child.Shares) {
		check.Message = v.unreadable.Error()
		return []health.Check{check}
	}
	names := map[string][]string{}
	for _, e := range v.overview().Shares {
		if problem := string(e.State) + ": " + e.Reason; !e.Responds() {
			names[problem] = append(names[problem], fmt.Sprintf("%s (%s)", e.Name, e.Protocol))
		}
	}
	for _, problem := range slices.Sorted(maps.Keys(names)) {
		check.Message, check.Subjects = "share "+plural.List(names[problem], 3)+": "+problem, names[problem]
		list = append(list, check)
	}
	return list
}

// Volumes returns the shared volumes whose free space is known. Only ID, Name and Space are set.
func (s *Service) Volumes() (list []csiclient.Volume) {
	v := s.current()
	for _, one := range v.Shares {
		if space, isKnown := v.report.Space[one.ID]; isKnown {
			list = append(list, csiclient.Volume{ID: one.Volume.ID, Name: one.Volume.Name, Space: &space})
		}
	}
	return list
}

// observe returns a new view.
func (s *Service) observe(ctx context.Context, withClients bool) (v view, err error) {
	reading, cancel := context.WithTimeout(ctx, leaseTime)
	defer cancel()
	if v.state, err = s.store().Read(reading); err == nil && len(v.Shares) > 0 {
		v.report, v.silence = s.queryHolder(ctx, v.state, withClients)
	}
	v.read, v.reported = time.Now(), time.Now()
	return v, err
}

func (s *Service) list(ctx context.Context, _ jsonrpc.None) (shareapi.Overview, error) {
	v, err := s.observe(ctx, true)
	o := v.overview()
	if len(v.Shares) > 0 {
		standbys, notes := s.findStandbys(ctx, v.state)
		o.Standbys, o.Notes = standbys, append(o.Notes, notes...)
	}
	return o, err
}

// Connections describes who is connected to the shares, for a command that interrupts them.
func (s *Service) Connections(ctx context.Context) []string {
	v, err := s.observe(ctx, true)
	if err != nil {
		return []string{"the clients of any shares (" + err.Error() + ")"}
	}
	return v.overview().Connections()
}

// applyTimeout is how long a command waits for the servers.
const applyTimeout = time.Minute

// await waits until a view satisfies a condition, or for applyTimeout.
func (s *Service) await(ctx context.Context, isDone func(view) bool) {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	// Each pass takes one step, and most steps are short. So the pause starts short, and grows with the time that has passed.
	for started := time.Now(); ; {
		wake(s.wakeLease)
		if !wait.For(ctx, min(25*time.Millisecond+time.Since(started)/10, time.Second/2)) {
			return // the caller reports the state
		}
		if v, err := s.observe(ctx, false); err == nil && isDone(v) {
			return
		}
	}
}

// awaitServers gives the servers some time to load the stored settings and to start.
func (s *Service) awaitServers(ctx context.Context) {
	s.await(ctx, func(v view) bool {
		o := v.overview()
		return o.IsCurrent && !slices.ContainsFunc(o.Shares, func(e shareapi.Endpoint) bool { return e.State == share.Starting })
	})
}

// settle returns the response to a change.
func (s *Service) settle(ctx context.Context) (shareapi.Overview, error) {
	s.awaitServers(ctx)
	return s.list(ctx, jsonrpc.None{})
}

// Await is the step of a machine's startup. It returns once the shares respond or cannot work, or after applyTimeout. The result describes
// those that do not respond.
func (s *Service) Await(ctx context.Context) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	started := time.Now()
	_ = wait.Poll(ctx, time.Second/4, func(context.Context) (bool, error) { // the result has the state
		wake(s.wakeLease)
		v := s.current()
		if v.read.Before(started) {
			return v.unreadable != nil && time.Since(started) > leaseTime, nil
		}
		isPending := func(e shareapi.Endpoint) bool { return e.State == share.Starting || e.State == share.Unknown }
		isElsewhere := v.Holder != s.Machine && (!v.Address.IsValid() || !s.canServe(v.Config)) // this machine cannot take over
		return len(v.Shares) == 0 || v.reported.After(started) && (isElsewhere || !slices.ContainsFunc(v.overview().Shares, isPending)), nil
	})
	for _, check := range s.Checks() {
		problems = append(problems, check.Message+"; "+check.Action)
	}
	return problems
}
