package roster

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

var now = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

func newCA(t testing.TB) []byte {
	t.Helper()
	ca, err := pki.NewCA("test", now)
	if err != nil {
		t.Fatal(err)
	}
	return ca.Cert
}

func newToken(t testing.TB, address string) Token {
	t.Helper()
	token, err := NewToken(netip.MustParseAddrPort(address), newCA(t))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// three returns a cluster with a monitor and a coordinator on each of m1 to m3.
func three() *Roster {
	r := &Roster{Format: Format, Ceph: daemon.Cluster{FSID: "f"}, Managers: []string{"m1", "m2"}}
	for i, id := range []string{"a", "b", "c"} {
		n := strconv.Itoa(i + 1)
		m := Machine{Name: "m" + n, Address: "10.0.0." + n, Key: "key" + n, Ports: Ports{Coordinator: 99}}
		r.Machines = append(r.Machines, m)
		r.Ceph.Monitors = append(r.Ceph.Monitors, daemon.Monitor{ID: id, Node: m.Name, Address: m.Address, Later: true})
	}
	r.FollowMonitors()
	return r
}

func TestATokenSurvivesCopying(t *testing.T) {
	for _, address := range []string{"10.0.0.1:12098", "[fd00::1]:12098"} {
		token := newToken(t, address)
		text := token.Reveal()
		for _, typed := range []string{text, strings.ToUpper(text), "\ufeff " + text + "\r\n", text[:30] + "\n  " + text[30:]} {
			if got, err := ParseToken(typed); err != nil || got.Reveal() != text || got.Address != token.Address {
				t.Errorf("%q: %v", typed, err)
			}
		}
		for i := len(tokenPrefix); i < len(text); i++ {
			if _, err := ParseToken(text[:i]); !errors.Is(err, fault.Invalid) || i > 12 && strings.Contains(err.Error(), text[4:i]) {
				t.Errorf("a token of %d characters: %v", i, err)
			}
		}
	}
}

func TestATokenTrustsOnlyItsCA(t *testing.T) {
	ca, other := newCA(t), newCA(t)
	token, err := NewToken(netip.MustParseAddrPort("10.0.0.1:1"), ca)
	if err != nil || !token.IsFor(ca) || token.IsFor(other) || token.IsFor(slices.Concat(ca, other)) || token.IsFor(nil) {
		t.Errorf("the token accepts the wrong CAs: %v", err)
	}
}

func TestAdmit(t *testing.T) {
	r, token, second := three(), newToken(t, "10.0.0.1:1"), newToken(t, "10.0.0.1:1")
	r.Invite(token, "m1", now, now.Add(time.Hour))
	r.Invite(second, "m1", now, now.Add(time.Hour))
	machine := func(name, key string) Machine { return Machine{Name: name, Address: "10.0.0.4", Key: key, First: true} }
	for _, c := range []struct {
		what  string
		token Token
		m     Machine
		at    time.Time
		want  error
	}{
		{"an unknown token", newToken(t, "10.0.0.1:1"), machine("m4", "k"), now, fault.Denied},
		{"an expired token", token, machine("m4", "k"), now.Add(time.Hour), fault.Denied},
		{"a member's name", token, machine("m1", "k"), now, fault.Exists},
		{"a member's key", token, machine("m4", "key1"), now, fault.Exists},
		{"a name that is a path", token, machine("../x", "k"), now, fault.Invalid},
		{"a loopback address", token, Machine{Name: "m4", Address: "127.0.0.1", Key: "k"}, now, fault.Invalid},
		{"the first use", token, machine("m4", "k"), now, nil},
		{"a repetition", token, machine("m4", "k"), now, nil},
		{"another machine", token, machine("m5", "other"), now, fault.Denied},
		{"a new attempt after the key was lost", second, machine("m4", "new"), now, nil},
	} {
		if err := r.Admit(c.token.Secret, c.m, c.at); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", c.what, err)
		}
	}
	if m := r.Machine("m4"); len(r.Machines) != 4 || len(r.Members()) != 3 || m.Key != "new" || m.First {
		t.Errorf("the machines: %+v", r.Machines)
	}
	if bytes.Contains(r.Encode(), []byte(token.Secret.Reveal())) {
		t.Error("the roster has a secret")
	}
	r.Invite(token, "m1", now.Add(48*time.Hour), now.Add(49*time.Hour))
	if len(r.Machines) != 4 || len(r.Invitations) != 1 {
		t.Errorf("two days later: %s", r.Encode())
	}
}

func TestInvitationsAreListedCancelledAndDroppedWithTheirMachine(t *testing.T) {
	r, tokens := three(), map[string]Token{}
	invite := func(name, by string, valid time.Duration) Invitation {
		tokens[name] = newToken(t, "10.0.0.1:1")
		return r.Invite(tokens[name], by, now, now.Add(valid))
	}
	requireOpen := func(want ...Invitation) {
		t.Helper()
		if open := r.OpenInvitations(now); !slices.EqualFunc(open, want, func(a, b Invitation) bool { return a.ID() == b.ID() }) {
			t.Fatalf("open: %+v, want %+v", open, want)
		}
	}
	invite("expired", "m1", 0)
	kept, cancelled, used := invite("kept", "m1", time.Hour), invite("cancelled", "m1", time.Hour), invite("used", "m3", time.Hour)
	ofRemoved, ofOlder := invite("of the removed machine", "m3", time.Hour), invite("of an older version", "", time.Hour)
	if err := r.Admit(tokens["used"].Secret, Machine{Name: "m4", Address: "10.0.0.4", Key: "k"}, now); err != nil {
		t.Fatal(err)
	}
	requireOpen(kept, cancelled, used, ofRemoved, ofOlder)
	r.Cancel([]Invitation{cancelled})
	r.Remove(r.Machine("m3"))
	requireOpen(kept, used)
	invite("replaces the attempt", "m1", time.Hour)
	if err := r.Admit(tokens["replaces the attempt"].Secret, Machine{Name: "m4", Address: "10.0.0.4", Key: "other"}, now); err != nil {
		t.Fatal(err)
	}
	r.Machine("m4").Stage = ""
	requireOpen(kept, used) // the first machine could still use it under another name
	for name, token := range tokens {
		if _, err := r.CheckInvitation(token.Secret, "thief", now); (err == nil) != (name == "kept") {
			t.Errorf("the token %q: %v", name, err)
		}
	}
	before := len(r.Revoked)
	r.Cancel(r.Invitations)
	if revoked := r.Revoked[before:]; !slices.Equal(revoked, []string{"k"}) {
		t.Errorf("cancelling all invitations revoked %q, want only the key of the replaced attempt", revoked)
	}
}

func TestARescueWinsOverLaterRevisions(t *testing.T) {
	old, rescued := three(), three()
	old.Revision = 100
	on := *rescued.Machine("m3")
	on.Address = "10.9.9.3"
	rescued.KeepOnly("c", on, time.Unix(2000, 0))
	earlier := three()
	earlier.KeepOnly("a", *earlier.Machine("m1"), time.Unix(1000, 0))
	earlier.Revision = 100
	if !rescued.After(earlier.Version) {
		t.Error("a separate, earlier rescue wins")
	}
	if !rescued.After(old.Version) || old.After(rescued.Version) {
		t.Error("the rescue is not newer")
	}
	got := fmt.Sprint(rescued.Ceph.Endpoints(), rescued.CoordinatorAddresses(), rescued.Managers)
	if want := "[[v2:10.9.9.3:3300,v1:10.9.9.3:6789]] [10.9.9.3:99] [m3]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestACloneSharesNothing(t *testing.T) {
	r := three()
	before, clone := r.Encode(), r.Clone()
	clone.Move("m1", "10.1.1.1")
	clone.Remove(clone.Machine("m2"))
	clone.KeepOnly("c", *clone.Machine("m3"), time.Now())
	if !bytes.Equal(before, r.Encode()) {
		t.Errorf("the original has changed: %s", r.Encode())
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(newToken(f, "10.0.0.1:12098").Reveal())
	f.Add(`{"token": "hf2-"}`)
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ParseToken(text)
		if err != nil {
			return
		}
		if again, err := ParseToken(token.Reveal()); err != nil || again.Reveal() != token.Reveal() {
			t.Errorf("%q does not survive a round trip: %v", text, err)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add(three().Encode())
	f.Add([]byte(`{"format": 2}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := Parse(data)
		if err != nil {
			return
		}
		r.FollowMonitors()
		for _, m := range r.Members() {
			if strings.ContainsAny(m.Manager().Name()+m.At(1), "/\n ") {
				t.Errorf("unsafe machine %+v", m)
			}
		}
	})
}

func TestAReinstalledMachineReplacesItsKeyAndLosesItsMonitor(t *testing.T) {
	r, token := three(), newToken(t, "10.0.0.2:1")
	r.Machines[0].First = true
	r.Invite(token, "m1", now, now.Add(time.Hour))
	for range 2 { // the join may be repeated
		if err := r.Readmit(token.Secret, Machine{Name: "m1", Address: "10.0.0.1", Key: "new"}, now); err != nil {
			t.Fatal(err)
		}
	}
	m := r.Machine("m1")
	if len(r.Machines) != 3 || m.Key != "new" || !m.First || m.Stage != Joining || !slices.Equal(r.Revoked, []string{"key1"}) {
		t.Errorf("the roster:\n%s", r.Encode())
	}
	if len(r.MonitorsOn(*m))+len(r.CoordinatorsOn(*m)) > 0 {
		t.Errorf("the machine would start its former monitor or coordinator:\n%s", r.Encode())
	}
}

func TestReservedNamesAreRefusedWithTheirReason(t *testing.T) {
	r, token := three(), newToken(t, "10.0.0.2:1")
	r.Invite(token, "m1", now, now.Add(time.Hour))
	for name, reason := range map[string]string{"localhost": "--name", "default": "CRUSH", "coordinator": "certificates", "A_": "lower-case"} {
		err := r.Admit(token.Secret, Machine{Name: name, Address: "10.0.0.4", Key: "new"}, now)
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAChangeOfTheEncryptionKeepsTheClusterVersion(t *testing.T) {
	r := &Roster{
		Format: Format, Machines: []Machine{{Name: "m1", Address: "10.0.0.1"}},
		Ceph: daemon.Cluster{FSID: "id", Monitors: []daemon.Monitor{{ID: "a", Address: "10.0.0.1"}}},
	}
	for _, on := range []bool{true, false} {
		r.SetEncrypted(on)
		read, err := Parse(r.Encode())
		if err != nil || read.Format != Format || strings.Contains(read.Ceph.Endpoints()[0], "v1:") == on {
			t.Errorf("with encryption %t, the roster is %+v (error: %v)", on, read, err)
		}
	}
}
