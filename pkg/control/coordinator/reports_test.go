package coordinator

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

func asAgent(ctx context.Context, node string) context.Context {
	return context.WithValue(ctx, callerKey{}, pki.Identity{Role: pki.Agent, Name: node})
}

func TestReportsLiveInTheLeadersMemory(t *testing.T) {
	m := newMemory()
	r, now, changed := &reportServer{server: serverOn(t, m, "c1")}, time.Now(), m.Changed()
	r.server.now = func() time.Time { return now }
	put := func(report string) (wantsReport bool) {
		t.Helper()
		response, err := r.PutReport(asAgent(t.Context(), "n1"), &v1.PutReportRequest{Report: []byte(report), Digest: []byte("a")})
		if err != nil {
			t.Fatal(err)
		}
		return response.GetSendReport()
	}
	list := func() []*v1.NodeReport {
		response, _ := r.ListReports(t.Context(), nil)
		return response.GetReports()
	}
	if !put("") || put(`{"name":"n2"}`) || put("") {
		t.Error("the leader must want exactly the report that it lacks")
	}
	if got := list(); len(got) != 1 || got[0].GetNode() != "n1" || got[0].GetSilent() {
		t.Errorf("reports: %v", got)
	}
	now = now.Add(time.Minute)
	if !list()[0].GetSilent() {
		t.Error("a node is not silent after a minute")
	}
	m.lead(2)
	if len(list()) != 0 || !put("") {
		t.Error("a report has outlived its term")
	}
	for _, report := range [][]byte{[]byte("{"), make([]byte, maxReportBytes+1)} {
		if _, err := r.PutReport(asAgent(t.Context(), "n1"), &v1.PutReportRequest{Report: report}); !errors.Is(err, fault.Invalid) {
			t.Errorf("a bad report of %d bytes: %v", len(report), err)
		}
	}
	m.lead(0)
	if _, err := r.ListReports(t.Context(), nil); !errors.Is(err, fault.Unavailable) {
		t.Errorf("on a follower: %v", err)
	}
	if m.Changed() != changed {
		t.Error("a report has entered the log")
	}
}

func TestALocateTravelsInTheResponseToAReport(t *testing.T) {
	r := &reportServer{server: serverOn(t, newMemory(), "c1")}
	synctest.Test(t, func(t *testing.T) {
		put := func(node string, outcome *v1.LocateOutcome) *v1.LocateOrder {
			response, _ := r.PutReport(asAgent(t.Context(), node), &v1.PutReportRequest{Report: []byte("{}"), Located: outcome})
			return response.GetLocate()
		}
		request := &v1.LocateDiskRequest{Node: "n1", Disk: "d1"}
		if _, err := r.LocateDisk(t.Context(), request); !errors.Is(err, fault.Precondition) {
			t.Errorf("an unknown node: %v", err)
		}
		put("n1", nil)
		if _, err := r.LocateDisk(t.Context(), request); !errors.Is(err, fault.Precondition) || put("n1", nil) != nil {
			t.Errorf("without a response the order must be withdrawn: %v", err)
		}
		go func() {
			if response, err := r.LocateDisk(t.Context(), request); response.GetMethod() != "led" {
				t.Errorf("got %v, %v", response, err)
			}
		}()
		synctest.Wait()
		order := put("n1", nil)
		if order.GetDisk() != "d1" || put("n2", nil) != nil || put("n1", &v1.LocateOutcome{Id: order.GetId(), Method: "led"}) != nil {
			t.Errorf("only n1 must get the order, until it responds: %v", order)
		}
		synctest.Wait()
	})
}

// The listener here admits every role, so the test shows the server's own refusals.
func TestOnlyAgentsReportAndTheWebPageMayCallNothing(t *testing.T) {
	ca := pkitest.CA(t)
	store := pkitest.Store(t, ca, pki.Identity{Role: pki.Coordinator, Name: "c1"})
	roles := []pki.Role{pki.Agent, pki.Admin, pki.UI}
	port, err := store.Listen(t.Context(), "127.0.0.1:0", map[pki.Protocol][]pki.Role{pki.GRPC: roles})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	s := New(newMemory(), alone{"c1"}, store, nil, nil, slog.New(slog.DiscardHandler))
	server := s.GRPC()
	var serving sync.WaitGroup
	defer serving.Wait()
	defer server.Stop()
	serving.Go(func() { _ = server.Serve(port.For(pki.GRPC)) })
	for _, role := range roles {
		client := coordinatorapi.New(pkitest.Store(t, ca, pki.Identity{Role: role, Name: "n1"}), nil)
		api, _ := client.At(port.Addr().String())
		_, put := api.Reports.PutReport(t.Context(), &v1.PutReportRequest{Report: []byte("{}")})
		_, list := api.Reports.ListReports(t.Context(), &v1.ListReportsRequest{})
		client.Close()
		if (put == nil) != (role == pki.Agent) || (list == nil) != (role == pki.Admin) {
			t.Errorf("%s: put: %v; list: %v", role, put, list)
		}
	}
	page := contextOf(t, ca, pki.Identity{Role: pki.UI, Name: "client"})
	for _, service := range server.GetServiceInfo() {
		for _, method := range service.Methods {
			if _, err := s.authorize(page, method.Name); !errors.Is(err, fault.Denied) {
				t.Errorf("the web page calls %s: %v", method.Name, err)
			}
		}
	}
}

func contextOf(t *testing.T, ca pki.Pair, id pki.Identity) context.Context {
	t.Helper()
	cert, err := pkitest.Store(t, ca, id).Client(pki.GRPC, pki.Coordinator, "").GetClientCertificate(nil)
	if err != nil {
		t.Fatal(err)
	}
	state := tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert.Leaf}}
	return peer.NewContext(t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}})
}
