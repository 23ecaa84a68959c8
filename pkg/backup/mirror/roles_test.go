package mirror

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

type roleCommand = func(context.Context, mirrorapi.VolumeRequest, func(string)) (mirrorapi.Outcome, error)

// confirm runs a command after its preview, as the CLI does.
func (s *testSite) confirm(command roleCommand, isForced bool) error {
	request := mirrorapi.VolumeRequest{Volume: testVolume, Force: isForced, DryRun: true}
	preview, err := command(s.t.Context(), request, func(string) {})
	if err == nil {
		request.DryRun, request.Approval = false, preview.Approval
		_, err = command(s.t.Context(), request, func(string) {})
	}
	return err
}

func (s *testSite) release() error { return s.confirm(s.service.Commands().Release, false) }
func (s *testSite) promote() error { return s.confirm(s.service.Commands().Promote, false) }
func (s *testSite) force() error   { return s.confirm(s.service.Commands().Promote, true) }
func (s *testSite) demote() error  { return s.confirm(s.service.Commands().Demote, false) }

// wantPrimary checks that only this site serves the volume, and that its changes reach the other.
func (s *testSite) wantPrimary(content string) {
	s.t.Helper()
	s.wantContent("", content)
	if m := s.state(); m.Role != primary || m.Pending != "" || !s.isMounted.Load() || len(s.volume().Published) != 1 {
		s.t.Fatalf("the volume is not in use: %+v", m)
	}
	if err := s.other.mount(s.t.Context()); !errors.Is(err, fault.Precondition) {
		s.t.Fatalf("a mount at the other site: %v", err)
	}
	s.write("next")
	_, err := s.service.Commands().Run(s.t.Context(), mirrorapi.VolumeRequest{Volume: testVolume}, func(string) {})
	must(s.t, err)
	s.other.wantContent(s.other.state().newest().Snapshot, "next")
}

// interruption is a command that a kill of either site interrupts. Site a has written "second" since its last transfer.
type interruption struct {
	prepare, command func(a, b *testSite) error
	// isDone recognises a command that has finished without its response, and so cannot be repeated.
	isDone func(a, b *testSite) bool
	check  func(a, b *testSite)
}

func interruptions() map[string]interruption {
	release := func(a, _ *testSite) error { return a.release() }
	serves := func(s *testSite) bool { return s.state().Role == primary && s.state().Pending == "" }
	nothing := func(_, _ *testSite) error { return nil }
	return map[string]interruption{
		"release": {nothing, release, func(_, _ *testSite) bool { return false }, func(a, b *testSite) {
			must(a.t, b.promote())
			b.wantPrimary("second")
		}},
		"promote": {
			release, func(_, b *testSite) error { return b.promote() }, func(_, b *testSite) bool { return serves(b) },
			func(_, b *testSite) { b.wantPrimary("second") },
		},
		"undo a release": {
			release, func(a, _ *testSite) error { return a.promote() }, func(a, _ *testSite) bool { return serves(a) },
			func(a, _ *testSite) { a.wantPrimary("second") },
		},
		"promote with force": {
			nothing, func(_, b *testSite) error { return b.force() }, func(_, b *testSite) bool { return serves(b) },
			func(a, b *testSite) {
				a.pass()
				must(a.t, a.demote())
				b.wantPrimary("first")
			},
		},
		"demote": {
			func(a, b *testSite) error { defer a.pass(); return b.force() }, func(a, _ *testSite) error { return a.demote() },
			func(a, _ *testSite) bool { return a.state().Role == standby },
			func(a, b *testSite) {
				b.wantPrimary("first")
				a.wantContent(a.state().unsent().Snapshot, "second")
			},
		},
	}
}

// run reports whether the victim has lived through the command.
func (i interruption) run(t *testing.T, victim int, writes int64, hasPass bool) (hasSurvived bool) {
	defer func() {
		if t.Failed() {
			t.Logf("site %d was killed after %d writes; a pass has followed: %v", victim, writes, hasPass)
		}
	}()
	a, b := newSites(t, false)
	a.write("second")
	must(t, i.prepare(a, b))
	killed := []*testSite{a, b}[victim]
	killed.writesLeft.Store(writes)
	err := i.command(a, b)
	hasSurvived = killed.step(0) == nil
	wait.For(t.Context(), time.Minute) // the leases expire
	killed.writesLeft.Store(immortal)
	if hasPass {
		killed.pass()
	}
	if !hasSurvived && err != nil && !i.isDone(a, b) {
		err = i.command(a, b)
	} else if !hasSurvived {
		err = nil
	}
	must(t, err)
	i.check(a, b)
	return hasSurvived
}

func TestRoleChangesCanBeRepeatedAfterAKillAtEachWrite(t *testing.T) {
	for name, i := range interruptions() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for victim := range 2 {
				writes := int64(0)
				for hasSurvived := false; !hasSurvived && !t.Failed(); writes++ {
					for _, hasPass := range []bool{false, true} {
						synctest.Test(t, func(t *testing.T) { hasSurvived = i.run(t, victim, writes, hasPass) })
					}
				}
				t.Logf("site %d was killed at %d points", victim, writes-1)
			}
		})
	}
}

func TestForcedPromotionStopsThePodsOfTheOldPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newSites(t, true)
		a.write("second")
		must(t, b.confirm(b.service.Commands().Promote, true))
		must(t, b.mount(t.Context()))
		for range 3 {
			a.pass()
			if err := a.mount(t.Context()); err == nil || len(a.volume().Published) > 0 || a.state().Role != primary {
				t.Fatalf("while the pods run, a mount returns %v, and the mirror is %+v", err, a.state())
			}
		}
		a.isMounted.Store(false)
		a.pass()
		b.wantPrimary("first")
		a.wantContent(a.state().unsent().Snapshot, "second")
	})
}

func TestTenantKeepsAReplacedVolumeAndItsPeerCannotStopItAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newSites(t, true)
		must(t, b.force())
		a.pass()
		must(t, a.force())
		must(t, a.mount(t.Context()))
		must(t, b.mount(t.Context()))
		b.pass()
		must(t, b.force())
		a.pass()
		if m := a.state(); m.PeerTerm <= m.Term || len(a.volume().Published) != 1 {
			t.Errorf("the volume is published to %v: %+v", a.volume().Published, m)
		}
	})
}

func TestCommandsWaitForALostLinkOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, b := newSites(t, false)
		b.service.links.peers["other"].client = nil
		start := time.Now()
		for range 20 {
			if err := b.promote(); !errors.Is(err, fault.Unavailable) {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took < 2*redialPause || took > 3*redialPause {
			t.Errorf("the commands took %s", took)
		}
	})
}
