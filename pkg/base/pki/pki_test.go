package pki_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func newCA(t *testing.T) pki.Pair {
	t.Helper()
	ca, err := pki.NewCA("시험", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func write(t *testing.T, dir string, trusted []byte, ca pki.Pair, id pki.Identity, now time.Time) {
	t.Helper()
	p, err := ca.Issue(id, now, pki.Life)
	if err != nil {
		t.Fatal(err)
	}
	if err := pki.Write(dir, trusted, p); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, ca pki.Pair, id pki.Identity) *pki.Store {
	t.Helper()
	dir := filepath.Join(t.TempDir(), string(id.Role))
	write(t, dir, ca.Cert, ca, id, time.Now())
	s, err := pki.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// greet connects a client to a server with the given configurations and returns the client's error.
func greet(t *testing.T, server, client *tls.Config) error {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	served := make(chan struct{})
	go func() {
		defer close(served)
		c, err := tls.NewListener(l, server).Accept()
		if err != nil {
			return
		}
		defer c.Close()
		_, _ = io.WriteString(c, "hello")
	}()
	defer func() { <-served }()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	c, err := (&tls.Dialer{Config: client}).DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		return err
	}
	defer c.Close()
	data, err := io.ReadAll(c)
	if err == nil && string(data) != "hello" {
		err = io.ErrUnexpectedEOF
	}
	return err
}

var (
	agents  = map[pki.Protocol][]pki.Role{pki.GRPC: {pki.Agent}}
	members = map[pki.Protocol][]pki.Role{pki.GRPC: {pki.Coordinator}}

	member = pki.Identity{Role: pki.Coordinator, Name: "c1"}
	agent  = pki.Identity{Role: pki.Agent, Name: "n1"}
)

func TestProcessesOfOneClusterMeetByRoleAndName(t *testing.T) {
	ca := newCA(t)
	c, a, foreign := open(t, ca, member), open(t, ca, agent), open(t, newCA(t), agent)
	if err := greet(t, c.Server(agents), a.Client(pki.GRPC, pki.Coordinator, "c1")); err != nil {
		t.Errorf("agent to coordinator: %v", err)
	}
	if err := greet(t, c.Server(members), a.Client(pki.GRPC, pki.Coordinator, "")); err == nil {
		t.Error("an agent speaks where coordinators alone may")
	}
	if err := greet(t, c.Server(agents), a.Client(pki.GRPC, pki.Coordinator, "c2")); !errors.Is(err, fault.Denied) {
		t.Errorf("another coordinator than the one that was meant: %v", err)
	}
	if err := greet(t, a.Server(agents), a.Client(pki.GRPC, pki.Coordinator, "")); !errors.Is(err, fault.Denied) {
		t.Errorf("an agent poses as a coordinator: %v", err)
	}
	if err := greet(t, c.Server(agents), foreign.Client(pki.GRPC, pki.Coordinator, "")); err == nil {
		t.Error("an agent of another cluster")
	}
}

func TestCertificatesChangeWithoutARestart(t *testing.T) {
	old, next := newCA(t), newCA(t)
	both := append(append([]byte{}, old.Cert...), next.Cert...)
	dirs := map[pki.Identity]string{member: t.TempDir(), agent: t.TempDir()}
	stores := map[pki.Identity]*pki.Store{}
	for id, dir := range dirs {
		write(t, dir, old.Cert, old, id, time.Now())
		s, err := pki.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		stores[id] = s
	}
	server, client := stores[member].Server(agents), stores[agent].Client(pki.GRPC, pki.Coordinator, "c1") // both are created only once
	step := func(id pki.Identity, trusted []byte, ca pki.Pair) {
		t.Helper()
		write(t, dirs[id], trusted, ca, id, time.Now())
		if err := stores[id].Reload(); err != nil {
			t.Fatal(err)
		}
		if err := greet(t, server, client); err != nil {
			t.Fatalf("after a step of %s: %v", id, err)
		}
	}
	for _, id := range []pki.Identity{member, agent} { // trust both CAs, switch certificates, then trust only the new CA
		step(id, both, old)
	}
	for _, id := range []pki.Identity{member, agent} {
		step(id, both, next)
	}
	for _, id := range []pki.Identity{member, agent} {
		step(id, next.Cert, next)
	}
	if err := os.WriteFile(filepath.Join(dirs[agent], "tls.key"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := stores[agent].Reload(); !errors.Is(err, fault.Invalid) {
		t.Errorf("a damaged key: %v", err)
	}
	if err := greet(t, server, client); err != nil {
		t.Errorf("the old certificate is not in use any more: %v", err)
	}
}

func TestOnePortHandsEachProtocolToItsOwn(t *testing.T) {
	ca := newCA(t)
	c, a := open(t, ca, member), open(t, ca, agent)
	l, err := c.Listen(t.Context(), "127.0.0.1:0", map[pki.Protocol][]pki.Role{
		pki.GRPC: {pki.Agent, pki.Coordinator}, pki.Raft: {pki.Coordinator},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	for _, p := range []pki.Protocol{pki.GRPC, pki.Raft} {
		go func() {
			for {
				conn, err := l.For(p).Accept()
				if err != nil {
					return
				}
				_, _ = io.WriteString(conn, string(p))
				_ = conn.Close()
			}
		}()
	}
	report := func(s *pki.Store, p pki.Protocol) string {
		conn, err := (&tls.Dialer{Config: s.Client(p, pki.Coordinator, "c1")}).DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			return ""
		}
		defer conn.Close()
		data, _ := io.ReadAll(conn)
		return string(data)
	}
	if got := report(a, pki.GRPC) + " " + report(c, pki.Raft) + " " + report(a, pki.Raft); got != "h2 holdfast-raft " {
		t.Errorf("%q", got)
	}
	silent, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", l.Addr().String()) // must not block other clients
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if report(a, pki.GRPC) != "h2" {
		t.Error("somebody who says nothing holds the others up")
	}
	_ = silent.Close()
}

func TestExpiredCertificatesAreRefused(t *testing.T) {
	ca := newCA(t)
	dir := t.TempDir()
	write(t, dir, ca.Cert, ca, agent, time.Now().Add(-pki.Life-time.Hour))
	a, err := pki.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := greet(t, open(t, ca, member).Server(agents), a.Client(pki.GRPC, pki.Coordinator, "")); err == nil {
		t.Error("an expired certificate is taken")
	}
}

func TestKeysAreForTheirOwnerAlone(t *testing.T) {
	ca := newCA(t)
	dir := filepath.Join(t.TempDir(), "a")
	write(t, dir, ca.Cert, ca, agent, time.Now())
	for _, name := range []string{"", "tls.key"} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: %v, %v", name, info.Mode(), err)
		}
	}
	for _, id := range []pki.Identity{{"root", "a"}, {pki.Agent, ""}, {pki.Agent, "a/b"}, {pki.Agent, "a%2f"}} {
		if _, err := ca.Issue(id, time.Now(), pki.Life); !errors.Is(err, fault.Invalid) {
			t.Errorf("%v: %v", id, err)
		}
	}
}

func TestAJoinTokenIsReadAsItWasWritten(t *testing.T) {
	token, err := pki.NewToken([]string{"10.0.0.1:7480"}, newCA(t).Cert, agent)
	if err != nil {
		t.Fatal(err)
	}
	text, err := token.Reveal()
	if err != nil {
		t.Fatal(err)
	}
	again, err := pki.ParseToken(text + "\n")
	if err != nil || again.For != agent || again.Secret.Reveal() != token.Secret.Reveal() || again.CA != token.CA {
		t.Fatalf("%+v, %v", again, err)
	}
	if again.Hash() != token.Hash() || again.Hash() == pki.HashOf(storage.NewSecret("x")) {
		t.Error("the hash is not the secret's")
	}
	for _, bad := range []string{"", "x", text[:len(text)/2], text[:20] + "!" + text[21:], "holdfast-join-1.e30"} {
		_, err := pki.ParseToken(bad)
		if !errors.Is(err, fault.Invalid) || len(bad) > 20 && strings.Contains(err.Error(), bad[16:]) {
			t.Errorf("%.10q…: %v", bad, err)
		}
	}
}

func FuzzToken(f *testing.F) {
	f.Add("holdfast-join-1.e30")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := pki.ParseToken(text)
		if err != nil {
			return
		}
		again, err := token.Reveal()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := pki.ParseToken(again); err != nil {
			t.Errorf("%q was read, and %q is not", text, again)
		}
	})
}
