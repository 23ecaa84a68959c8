package metrics_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
)

var cluster = metrics.Cluster{
	FSID: "f", Health: health.Warn, Total: 3, Used: 1, Avail: 2,
	Checks: []health.Check{
		{Code: "HF-OSD-DOWN", Severity: "HEALTH_WARN", Ceph: "OSD_DOWN"},
		{Code: "HF-OSD-DOWN", Severity: "HEALTH_WARN", Ceph: "OSD_DOWN"},
		{Code: "HF-OSD-DOWN", Severity: "HEALTH_WARN", Ceph: "OSD_HOST_DOWN"},
	},
	OSDs:  []metrics.OSD{{ID: 0, Up: true, In: true, Used: 1, Size: 3}, {ID: 1}},
	Pools: []metrics.Pool{{Name: "hf-rbd", Stored: 5, Available: 7}},
}

func role(name string) map[string]string { return map[string]string{"role": name} }

// page merges the sources' metrics and returns the page's text, which must pass Prometheus' own checks.
func page(t *testing.T, sources ...metrics.Source) (string, error) {
	t.Helper()
	joined, err := metrics.Join(t.Context(), sources)
	var text strings.Builder
	if err := joined.Write(&text); err != nil {
		t.Fatal(err)
	}
	problems, lint := promlint.New(strings.NewReader(text.String())).Lint()
	if lint != nil || len(problems) > 0 {
		t.Errorf("%v, %v in\n%s", problems, lint, text.String())
	}
	return text.String(), err
}

func TestAPageHasEveryProcessByItsRoleAndTheClusterOnce(t *testing.T) {
	forecast := func(seconds float64) func(context.Context, metrics.Values) {
		return func(_ context.Context, v metrics.Values) {
			cluster.Tell(v)
			v.Set(metrics.PlanForecast, seconds, "p1", "likely")
		}
	}
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "# HELP holdfast_plan_forecast_seconds Another text.\n# TYPE holdfast_plan_forecast_seconds gauge\n"+
			"holdfast_plan_forecast_seconds{plan=\"p2\",bound=\"likely\"} 8\n"+
			"# HELP holdfast_cluster_usable_ratio R.\n# TYPE holdfast_cluster_usable_ratio gauge\nholdfast_cluster_usable_ratio 0.5\n"+
			"# HELP holdfast_osd_up U.\n# TYPE holdfast_osd_up gauge\nholdfast_osd_up{osd=\"0\"} 1\n")
	}))
	defer other.Close()
	text, err := page(t,
		metrics.Source{Labels: role("standalone"), Read: metrics.Own(forecast(9))},
		metrics.Source{Labels: map[string]string{"role": "coordinator", "member": "c1"}, Read: metrics.Fetch(other.Client(), other.URL)},
		metrics.Source{Labels: role("agent"), Read: metrics.Fetch(other.Client(), other.URL+"/\x00")},
	)
	if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "agent") || strings.Contains(err.Error(), "coordinator") {
		t.Errorf("one process does not answer: %v", err)
	}
	for want, times := range map[string]int{
		`holdfast_plan_forecast_seconds{bound="likely",plan="p1",role="standalone"} 9`:                1,
		`holdfast_plan_forecast_seconds{bound="likely",member="c1",plan="p2",role="coordinator"} 8`:   1,
		`holdfast_cluster_usable_ratio{member="c1",role="coordinator"} 0.5`:                           1,
		`holdfast_cluster_check{ceph="OSD_DOWN",code="HF-OSD-DOWN",role="standalone",severity="HEALT`: 1,
		`holdfast_cluster_health{role="standalone",state="HEALTH_WARN"} 1`:                            1,
		`holdfast_osd_up{osd="0",`:                                 1,
		`holdfast_osd_up{`:                                         2,
		`holdfast_osd_used_bytes{`:                                 1,
		`holdfast_scrape_up{role="agent"} 0`:                       1,
		`holdfast_scrape_up{member="c1",role="coordinator"} 1`:     1,
		"# HELP holdfast_plan_forecast_seconds ":                   1,
		`holdfast_pool_available_bytes{pool="hf-rbd",role="standa`: 1,
	} {
		if got := strings.Count(text, want); got != times {
			t.Errorf("%s is there %d times, want %d:\n%s", want, got, times, text)
		}
	}
}

// TestMonitorsKnowWhatTheLeaderAloneTells checks that Prometheus' relabeling drops the leader pod's labels from the cluster-wide series,
// and only from those.
func TestMonitorsKnowWhatTheLeaderAloneTells(t *testing.T) {
	told, err := metrics.Own(func(_ context.Context, v metrics.Values) { cluster.Tell(v) })(t.Context())
	if err != nil || len(told) == 0 {
		t.Fatal(err)
	}
	for _, file := range []string{"podmonitor.yaml", "servicemonitor.yaml"} {
		text, err := os.ReadFile(filepath.Join("..", "..", "..", "deploy", "monitoring", file))
		if err != nil {
			t.Fatal(err)
		}
		found := regexp.MustCompile(`\[__name__\], regex: '(.*?)'`).FindAllStringSubmatch(string(text), -1)
		if len(found) == 0 {
			t.Errorf("%s has no rule for metrics", file)
		}
		for _, m := range found {
			rule := regexp.MustCompile("^(?:" + m[1] + ")$")
			for name := range told {
				if !rule.MatchString(name) {
					t.Errorf("%s: %s does not match %s", file, m[1], name)
				}
			}
			if rule.MatchString("holdfast_cluster_usable_ratio") {
				t.Errorf("%s: %s matches what every member tells", file, m[1])
			}
		}
	}
}

func TestAMetricHasOneTypeOnAPage(t *testing.T) {
	of := func(kind string) func(context.Context) (metrics.Families, error) {
		return func(ctx context.Context) (metrics.Families, error) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, "# HELP a_total A.\n# TYPE a_total "+kind+"\na_total 1\n")
			}))
			defer server.Close()
			return metrics.Fetch(server.Client(), server.URL)(ctx)
		}
	}
	text, err := page(t, metrics.Source{Labels: role("csi"), Read: of("counter")}, metrics.Source{Labels: role("agent"), Read: of("gauge")})
	if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "a_total") || !strings.Contains(text, `a_total{role="csi"} 1`) ||
		strings.Contains(text, `a_total{role="agent"}`) {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestOfAClusterThatWasNeverSeenNothingIsTold(t *testing.T) {
	text, err := page(t, metrics.Source{Labels: role("standalone"), Read: metrics.Own(func(_ context.Context, v metrics.Values) {
		metrics.Cluster{Health: health.Unknown, Age: -1}.Tell(v)
	})})
	if err != nil || strings.Contains(text, "_bytes") || !strings.Contains(text, `state="HEALTH_UNKNOWN"} 1`) {
		t.Errorf("%v\n%s", err, text)
	}
}

func identity(t *testing.T, ca pki.Pair, role pki.Role) *pki.Store {
	t.Helper()
	pair, err := ca.Issue(pki.Identity{Role: role, Name: "x"}, time.Now(), pki.Life)
	if err != nil {
		t.Fatal(err)
	}
	store, err := pki.Hold(ca.Cert, pair)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func TestOtherMachinesNeedACertificateToRead(t *testing.T) {
	none := func() (*pki.Store, error) { return nil, fault.New(fault.NotFound, "none") }
	for _, address := range []string{"0.0.0.0:0", ":0", "192.0.2.1:0", "localhost", "nonsense:1"} {
		if l, err := metrics.Listen(t.Context(), address, none); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: %v %v", address, l, err)
		}
	}
	ca, err := pki.NewCA("a", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := pki.NewCA("b", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	agent := identity(t, ca, pki.Agent)
	for _, plain := range []bool{true, false} {
		l, err := metrics.Listen(t.Context(), "127.0.0.1:0", none)
		if err != nil {
			t.Fatal(err)
		}
		if !plain { // as for an address that other machines can reach
			l = metrics.Guard(l, agent)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- jsonrpc.Serve(ctx, l, http.NotFoundHandler()) }()
		for _, client := range []struct {
			name  string
			store *pki.Store
			reads bool
		}{
			{"viewer", identity(t, ca, pki.Viewer), true}, {"admin", identity(t, ca, pki.Admin), true},
			{"coordinator", identity(t, ca, pki.Coordinator), true},
			{"another agent", agent, false}, {"a viewer of another cluster", identity(t, foreign, pki.Viewer), false}, {"nobody", nil, false},
		} {
			err := read(t, l.Addr().String(), ca, client.store, plain)
			if (err == nil) != (client.reads || plain) {
				t.Errorf("%s, without TLS %t: %v", client.name, plain, err)
			}
		}
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func pool(t *testing.T, ca pki.Pair) *x509.CertPool {
	t.Helper()
	p := x509.NewCertPool()
	if !p.AppendCertsFromPEM(ca.Cert) {
		t.Fatal("no CA")
	}
	return p
}

// read scrapes as Prometheus does, including the host name check.
func read(t *testing.T, address string, ca pki.Pair, store *pki.Store, plain bool) error {
	t.Helper()
	url, config := "https://", &tls.Config{RootCAs: pool(t, ca), ServerName: pki.Agent.Host()}
	if plain {
		url = "http://"
	}
	if store != nil {
		config.GetClientCertificate = store.Client(pki.HTTP, pki.Agent, "").GetClientCertificate
	}
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport, Timeout: 10 * time.Second}).Get(url + address)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
