package supervisor

import (
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

func TestCoordinatorsStayInTheClustersOwnWindow(t *testing.T) {
	base, err := choosePorts("/coordinators", DefaultAddress, 0, portBlock)
	if err != nil {
		t.Fatal(err)
	}
	old := State{Address: DefaultAddress, PortLow: base + 3, PortHigh: base + portBlock - 1}
	s := old
	if err := s.assignCoordinatorPorts(3); err != nil || s.Coordinators[0].Port != old.PortHigh-2 || s.Coordinators[2].Port != old.PortHigh ||
		s.PortHigh != old.PortHigh-3 {
		t.Errorf("%+v, %v", s, err)
	}
	again := s
	if err := again.assignCoordinatorPorts(1); err != nil || !slices.Equal(again.Coordinators, s.Coordinators) ||
		again.PortHigh != s.PortHigh {
		t.Errorf("a second time: %+v, %v", again, err)
	}
	l, err := net.Listen("tcp", net.JoinHostPort(DefaultAddress, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s = old
	s.PortHigh = l.Addr().(*net.TCPAddr).Port
	high := s.PortHigh
	if err := s.assignCoordinatorPorts(1); s.PortHigh != high || err == nil && s.Coordinators[0].Port <= high+1 ||
		err != nil && !errors.Is(err, fault.Exhausted) {
		t.Errorf("the window's top is taken: %+v, %v", s, err)
	}
	s = old
	s.Address = "192.0.2.1"
	if err := s.assignCoordinatorPorts(1); !errors.Is(err, fault.Invalid) {
		t.Errorf("the address is not this machine's: %v", err)
	}
	if err := s.adjust(Options{Stop: true}); err != nil || len(s.Coordinators) > 0 {
		t.Errorf("to stop it: %+v, %v", s.Coordinators, err)
	}
}

func TestAHostMayHaveTheCoordinatorsName(t *testing.T) {
	s := supervisorOf(t.TempDir(), &State{NodeName: "coordinator"})
	if err := s.issuer.certify(time.Now()); err != nil {
		t.Fatal(err)
	}
	store, err := pki.Open(s.coordinatorDir(agentDir))
	if err != nil || !slices.Contains(s.processes.agentCommand().Args, store.Identity().Name) {
		t.Errorf("the agent of %v has the command %v, %v", store.Identity(), s.processes.agentCommand().Args, err)
	}
}

func TestCertificatesAreRenewedBeforeTheyExpireAndAfterAWrongClock(t *testing.T) {
	s, start := supervisorOf(t.TempDir(), &State{NodeName: "m1"}), time.Now().Truncate(time.Second)
	const day = 24 * time.Hour
	for _, step := range []struct {
		name        string
		now, issued time.Duration
	}{
		{"the first start", 0, 0},
		{"a month later", 30 * day, 0},
		{"a third of the lifetime is left", 61 * day, 61 * day},
		{"the clock is a year ahead", 430 * day, 430 * day},
		{"the clock is corrected", 65 * day, 65 * day},
		{"the clock is not set", -3000 * day, 65 * day},
	} {
		if err := s.issuer.certify(start.Add(step.now)); err != nil {
			t.Fatal(err)
		}
		store, err := pki.Open(s.coordinatorDir(agentDir))
		if err != nil {
			t.Fatal(err)
		}
		if want := start.Add(step.issued + pki.Life); !store.Expires().Equal(want) {
			t.Errorf("%s: the certificate expires at %v, want %v", step.name, store.Expires(), want)
		}
	}
}

// The other machines know a member by its key.
func TestAMemberRenewsItsCertificatesForTheSameKey(t *testing.T) {
	s, start := supervisorOf(t.TempDir(), &State{NodeName: "m1"}), time.Now().Truncate(time.Second)
	if err := s.issuer.certify(start); err != nil { // creates the CA
		t.Fatal(err)
	}
	s.state.Member = "m1"
	s.member.Use(&roster.Roster{})
	keys := map[string]bool{}
	for _, now := range []time.Time{start, start.Add(pki.Life - time.Hour)} {
		if err := s.issuer.certify(now); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{memberDir, adminDir, agentDir} {
			store, err := pki.Open(s.coordinatorDir(name))
			if err != nil {
				t.Fatal(err)
			}
			keys[store.KeyHash()] = true
			if len(keys) > 1 || !store.Expires().Equal(now.Add(pki.Life)) {
				t.Errorf("at %v, the certificate in %s expires at %v, and the member has had %d keys", now, name, store.Expires(), len(keys))
			}
		}
	}
}
