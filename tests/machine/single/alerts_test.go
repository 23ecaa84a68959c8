package single

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health/alerts"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/tests/harness/boards"
)

// testPrometheus has Prometheus scrape the cluster, with the files in deploy/monitoring.
func testPrometheus(t *testing.T, c *cluster, messages *inbox) {
	s := watch(t, c.status().MetricsURL)
	t.Run("promtool accepts the page and the rules", func(t *testing.T) {
		promtool(t, page(t, c.status().MetricsURL), "check", "metrics")
		promtool(t, "", "check", "rules", filepath.Join(monitoring, "alerts.yaml"))
	})
	t.Run("alerts find what they look for", func(t *testing.T) { testAlertsFind(t, s) })
	t.Run("boards find what they draw", func(t *testing.T) { testBoardsFind(t, s, c) })
	t.Run("an OSD that stays down raises its alert, which ends when it is back", func(t *testing.T) { testOSDDown(t, s, c, messages) })
}

func page(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", url, response.Status, err)
	}
	return string(text)
}

// threshold matches a comparison that is true only when there is a problem.
var threshold = regexp.MustCompile(`(<|>|==) [0-9.]+`)

// testAlertsFind runs the queries of the numeric alerts without their thresholds. The other alerts query health checks, whose series exist
// only when there is a problem. testOSDDown covers one of those alerts, and TestPrometheusFindsEveryTrouble in pkg/machine/supervisor
// covers all of them.
func testAlertsFind(t *testing.T, s *prometheus) {
	figures := 0
	for _, a := range alerts.All() {
		if strings.Contains(a.Query(), "_check") {
			if list, err := s.query(a.Query()); err != nil || len(list) > 0 {
				t.Errorf("%s without trouble: %v, %v", a.Name, list, err)
			}
			continue
		}
		figures++
		query := threshold.ReplaceAllString(a.Query(), ">= -Inf")
		s.await(t, a.Name+" finds series by "+query, func() bool { // the forecast needs two samples
			list, err := s.query(query)
			if err != nil {
				t.Fatal(err)
			}
			return len(list) > 0 && list[0]["cluster"] == "home" && list[0]["instance"] != ""
		})
	}
	if figures != 3 {
		t.Errorf("%d alerts are made of figures, want 3", figures)
	}
}

// testOSDDown removes an OSD's store, as if its disk had died. The supervisor keeps restarting the OSD without success.
func testOSDDown(t *testing.T, s *prometheus, c *cluster, messages *inbox) {
	store := filepath.Join(c.dir, "osd.1")
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	if err := unix.Kill(daemonNamed(c.status(), "osd.1").PID, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	var found []alert
	s.await(t, "the alert fires", func() bool {
		found = s.firing(t, "HoldfastOSDDown", string(codes.OSDDown))
		return len(found) > 0
	})
	text, _ := codes.Explain(codes.OSDDown)
	if a := found[0]; len(found) != 1 || a.Labels["severity"] != alerts.Warning || a.Annotations["summary"] != text.Meaning ||
		a.Annotations["runbook_url"] != alerts.Runbook(codes.OSDDown) {
		t.Errorf("alerts: %+v", found)
	}
	for _, q := range boards.Queries(t, monitoring, "10s") {
		query := q.Expr
		if list, err := s.query(query); strings.Contains(query, "_check") && (err != nil || len(list) == 0) {
			t.Errorf("a board does not show the trouble by %s: %v", query, err)
		}
	}
	messages.await(t, "problem", string(codes.OSDDown))
	if err := os.Rename(store+".away", store); err != nil {
		t.Fatal(err)
	}
	s.await(t, "the alert ends", func() bool { return len(s.firing(t, "HoldfastOSDDown", string(codes.OSDDown))) == 0 })
	messages.await(t, "cleared", string(codes.OSDDown))
}
