package single

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// monitoring is the directory with the files that users load into Prometheus and Grafana.
var monitoring = filepath.Join("..", "..", "..", "deploy", "monitoring")

// prometheus is a running Prometheus from the Debian package.
type prometheus struct{ url string }

// soon matches the alerts' `for` durations, which the test shortens so that it need not wait 15 minutes.
var soon = regexp.MustCompile(`(?m)^( +for:) .*$`)

const configuration = `global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: holdfast
    static_configs: [{targets: [%q], labels: {cluster: home}}]
`

// watch runs Prometheus with the project's alerts and has it scrape the cluster's metrics address.
func watch(t *testing.T, metrics string) *prometheus {
	t.Helper()
	tier.NeedPrograms(t, "prometheus", "promtool")
	dir := t.TempDir()
	rules, err := os.ReadFile(filepath.Join(monitoring, "alerts.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	target, err := url.Parse(metrics)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"alerts.yaml": soon.ReplaceAllString(string(rules), "$1 2s"), "prometheus.yml": fmt.Sprintf(configuration, target.Host),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("prometheus", "--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "data"),
		"--web.listen-address", address)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(unix.SIGTERM)
		_ = cmd.Wait()
		log.Close()
		if t.Failed() {
			text, _ := os.ReadFile(filepath.Join(dir, "log"))
			t.Logf("Prometheus says:\n%s", text[max(0, len(text)-4000):])
		}
	})
	s := &prometheus{"http://" + address}
	s.await(t, "it reads the cluster", func() bool {
		list, err := s.query(`up{job="holdfast"} == 1`)
		return err == nil && len(list) == 1
	})
	return s
}

// await polls until a condition is true.
func (s *prometheus) await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(90 * time.Second); !ok(); time.Sleep(300 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// ask queries Prometheus' API.
func (s *prometheus) ask(path string, data any) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	reply := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return fmt.Errorf("%s: %w", response.Status, err)
	}
	if reply.Error != "" {
		return fmt.Errorf("%s: %s", path, reply.Error)
	}
	return nil
}

// query returns the label sets of a query's result.
func (s *prometheus) query(query string) ([]map[string]string, error) {
	var data struct {
		Result []struct{ Metric map[string]string }
	}
	err := s.ask("/api/v1/query?query="+url.QueryEscape(query), &data)
	var list []map[string]string
	for _, r := range data.Result {
		list = append(list, r.Metric)
	}
	return list, err
}

// alert is an alert as Prometheus reports it.
type alert struct {
	State               string
	Labels, Annotations map[string]string
}

// firing returns the firing alerts with the given name and code.
func (s *prometheus) firing(t *testing.T, name, code string) (list []alert) {
	t.Helper()
	var data struct{ Alerts []alert }
	if err := s.ask("/api/v1/alerts", &data); err != nil {
		t.Fatal(err)
	}
	for _, a := range data.Alerts {
		if a.State == "firing" && a.Labels["alertname"] == name && a.Labels["code"] == code {
			list = append(list, a)
		}
	}
	return list
}

// promtool runs promtool on input and fails the test on a finding.
func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	cmd := exec.Command("promtool", args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil || len(out) > 0 && args[1] == "metrics" {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}
