package supervisor

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// TestAJoinComparesTheClocks uses a server whose clock is wrong, because machines in namespaces share theirs.
func TestAJoinComparesTheClocks(t *testing.T) {
	for _, offset := range []time.Duration{0, 90 * time.Second, -3 * time.Hour} {
		ca, err := pki.NewCA("f", time.Now().Add(offset))
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.Issue(pki.Identity{Role: pki.Member, Name: "m1"}, time.Now().Add(offset), pki.Life)
		if err != nil {
			t.Fatal(err)
		}
		store, err := pki.Hold(ca.Cert, pair)
		if err != nil {
			t.Fatal(err)
		}
		port, err := store.Listen(t.Context(), "127.0.0.1:0", map[pki.Protocol][]pki.Role{pki.Join: nil})
		if err != nil {
			t.Fatal(err)
		}
		mux := http.NewServeMux()
		callHello.Handle(mux, func(context.Context, jsonrpc.None) (hello, error) { return hello{ca.Cert, time.Now().Add(offset)}, nil })
		all := &servers{ports: []io.Closer{port}, log: func(err error) { t.Error(err) }}
		all.start(&http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}, pki.Plain(port.For(pki.Join)))
		token, err := roster.NewToken(netip.MustParseAddrPort(port.Addr().String()), ca.Cert)
		if err != nil {
			t.Fatal(err)
		}
		local, _, err := (&joiner{token: token}).greet(t.Context())
		all.close()
		if offset == 0 && (err != nil || local != "127.0.0.1") || offset != 0 && !errors.Is(err, fault.Precondition) {
			t.Errorf("with a difference of %s: %q, %v", offset, local, err)
		}
	}
}

func TestHowManyMachinesMayFail(t *testing.T) {
	threeCopies := admin.HostTolerance{Known: true, Data: 2, Writes: 1}
	for _, c := range []struct {
		monitors []string // their machines
		machines int
		quorum   string
		data     admin.HostTolerance
		want     string
	}{
		{[]string{"1", "2", "3"}, 3, "abc", threeCopies, "3, and 1 may fail"},
		{[]string{"1", "2", "3"}, 4, "ab", threeCopies, "4, and none may fail: only 2 of the 3 monitors are up"},
		{[]string{"1", "1", "2"}, 3, "abc", threeCopies, "3, and none may fail: the monitors need three machines"},
		{[]string{"1", "2"}, 2, "ab", admin.HostTolerance{Known: true, Data: 1, Writes: 1}, "one. The data survives the loss of either"},
		{
			[]string{"1", "2", "3"}, 3, "abc", admin.HostTolerance{Known: true, Why: "the data has one copy"},
			"none may fail: the data has one copy",
		},
		{[]string{"1", "2", "3"}, 3, "abc", admin.HostTolerance{}, "it is unknown"},
		{[]string{"1", "2", "3"}, 3, "", threeCopies, "it is unknown"},
	} {
		r := &roster.Roster{Machines: make([]roster.Machine, c.machines)}
		for i, node := range c.monitors {
			r.Ceph.Monitors = append(r.Ceph.Monitors, daemon.Monitor{ID: config.MonRef(i).ID, Node: node})
		}
		var all statusapi.Machines
		summarize(&all, r, c.data, strings.Split(c.quorum, ""))
		if !strings.Contains(all.Summary, c.want) {
			t.Errorf("%+v: %s", c, all.Summary)
		}
	}
}
