package shares

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/floatingip"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
)

// This file decides which machines can serve the shares.

// checkHere returns why this machine cannot serve a configuration.
func (s *Service) checkHere(c share.Config) error {
	if s.Members != nil && !slices.ContainsFunc(s.Members.Roster().Members(), func(m roster.Machine) bool { return m.Name == s.Machine }) {
		return fault.New(fault.Precondition, "the machine is not a member of the cluster")
	}
	isRunning := s.isServerRunning()
	if !s.IsUp() && !isRunning {
		return fault.New(fault.Unavailable, "the machine is starting, or was started without CSI services: see `holdfast status`")
	}
	err := shareserver.CheckPackages(c.Protocols()...)
	if err == nil && c.Address.IsValid() {
		_, err = floatingip.Interface(c.Address)
	}
	var own []int
	if isRunning {
		server, _ := s.Children.Find(child.Shares, s.Server) // if it has just exited, it has no sockets
		own = shareserver.Descendants(server.PID)
	}
	for _, p := range c.Protocols() {
		err = cmp.Or(err, shareserver.CheckPort(p, c.Address.Addr(), own...))
	}
	return err
}

// canServe decides whether this machine takes or defends the shares. The only machine always does, and serves those that it can.
func (s *Service) canServe(c share.Config) bool {
	if s.Members == nil || len(s.others()) == 0 {
		return true
	}
	return !s.current().failures.shouldYield() && s.checkHere(c) == nil
}

func (r report) hasFault() bool { return r.Problem != "" || r.Count(share.Unavailable) > 0 }

// A holder that serves no share for failureLimit lets the other machines try for yieldTime.
const failureLimit, yieldTime = 90 * time.Second, 10 * time.Minute

// failures is the period in which this machine's servers have last failed, for a cause that checkHere may not know.
type failures struct{ first, last time.Time }

func (f *failures) observe(r report) {
	switch {
	case r.Count(share.Available, share.Recovering) > 0:
		*f = failures{}
	case !r.hasFault():
	case time.Since(f.last) > failureLimit:
		*f = failures{time.Now(), time.Now()}
	default:
		f.last = time.Now()
	}
}

func (f failures) shouldYield() bool {
	return f.last.Sub(f.first) > failureLimit && time.Since(f.last) < yieldTime
}

// checkOn is checkHere on any machine. A name that no other member has means this machine.
func (s *Service) checkOn(ctx context.Context, name string, c share.Config) error {
	m, isOther := s.other(name)
	if !isOther {
		return s.checkHere(c)
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	if _, err := callCheck.Call(ctx, s.Members.ClientOf(m), c); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// findStandbys names the machines that could take over, and has a note for each other one.
func (s *Service) findStandbys(ctx context.Context, now state) (standbys, notes []string) {
	switch {
	case len(s.others()) == 0:
		return nil, nil
	case !now.Address.IsValid():
		return nil, []string{"the shares stop with their machine: with `holdfast share address`, they move to another one"}
	}
	all := slices.DeleteFunc(s.Members.Roster().Members(), func(m roster.Machine) bool { return m.Name == now.Holder })
	errs := make([]error, len(all))
	var checks sync.WaitGroup
	for i, m := range all {
		checks.Go(func() { errs[i] = s.checkOn(ctx, m.Name, now.Config) })
	}
	checks.Wait()
	for i, m := range all {
		if errs[i] == nil {
			standbys = append(standbys, m.Name)
		} else {
			notes = append(notes, m.Name+" cannot take over: "+strings.TrimPrefix(errs[i].Error(), m.Name+": "))
		}
	}
	return standbys, notes
}
