package supervisor

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestHostMayHaveTheCoordinatorsName(t *testing.T) {
	s := supervisorOf(t.TempDir(), &installation.State{NodeName: "coordinator"})
	if err := s.issuer.Certify(time.Now()); err != nil {
		t.Fatal(err)
	}
	store, err := pki.Open(s.in.CoordinatorDir(installation.AgentDir))
	if err != nil || !slices.Contains(s.processes.AgentCommand().Args, store.Identity().Name) {
		t.Errorf("the agent of %v has the command %v, %v", store.Identity(), s.processes.AgentCommand().Args, err)
	}
}

func TestCertificatesAreRenewedBeforeTheyExpireAndAfterAWrongClock(t *testing.T) {
	s, start := supervisorOf(t.TempDir(), &installation.State{NodeName: "m1"}), time.Now().Truncate(time.Second)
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
		if err := s.issuer.Certify(start.Add(step.now)); err != nil {
			t.Fatal(err)
		}
		store, err := pki.Open(s.in.CoordinatorDir(installation.AgentDir))
		if err != nil {
			t.Fatal(err)
		}
		if want := start.Add(step.issued + pki.Life); !store.Expires().Equal(want) {
			t.Errorf("%s: the certificate expires at %v, want %v", step.name, store.Expires(), want)
		}
	}
}

// The other machines know a member by its key.
func TestMemberRenewsItsCertificatesForTheSameKey(t *testing.T) {
	s, start := supervisorOf(t.TempDir(), &installation.State{NodeName: "m1"}), time.Now().Truncate(time.Second)
	if err := s.issuer.Certify(start); err != nil { // creates the CA
		t.Fatal(err)
	}
	s.in.State.Member = "m1"
	s.in.Member.Use(&roster.Roster{})
	keys := map[string]bool{}
	for _, now := range []time.Time{start, start.Add(pki.Life - time.Hour)} {
		if err := s.issuer.Certify(now); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{installation.MemberDir, installation.AdminDir, installation.AgentDir} {
			store, err := pki.Open(s.in.CoordinatorDir(name))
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
