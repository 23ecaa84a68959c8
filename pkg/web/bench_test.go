package web

import (
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// BenchmarkThousandOSDs measures `holdfastd ui` with 1,000 OSDs, 10,000 volumes and 50 live browsers. The backend returns an example.
// The first byte is compared with that of /healthz, which renders nothing.
func BenchmarkThousandOSDs(b *testing.B) {
	s := newSite(b, example{Overview: largeCluster(b, 1000)})
	base, pid := startProcess(b, s)
	names := []string{startPage, "disks", "storage", "cluster", "events"}
	var readers sync.WaitGroup
	b.Cleanup(readers.Wait)
	for i := range 50 {
		s.ahead += time.Minute // for the login limit
		stream := openStream(b, base+"live?page="+names[i%len(names)], s.logIn(Admin))
		readers.Go(func() { _, _ = io.Copy(io.Discard, stream.Body) })
	}
	cookie, times, largest := s.logIn(Admin), map[string][]time.Duration{}, int64(0)
	for pace, end := time.NewTicker(100*time.Millisecond), time.Now().Add(20*time.Second); time.Now().Before(end); <-pace.C {
		for _, page := range append(names, "healthz") {
			started := time.Now()
			response := openStream(b, base+link(page), cookie)
			times[page] = append(times[page], time.Since(started))
			size, _ := io.Copy(io.Discard, response.Body)
			response.Body.Close()
			largest = max(largest, size)
			if response.Request.URL.Path == "/login" {
				b.Fatal("the session was refused")
			}
		}
	}
	quantile := func(page string, q float64) float64 {
		return slices.Sorted(slices.Values(times[page]))[int(q*float64(len(times[page])))].Seconds() * 1000
	}
	var median, tail float64
	for _, page := range names {
		median, tail = max(median, quantile(page, 0.5)), max(tail, quantile(page, 0.99))
	}
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	for field, unit := range map[string]string{"VmHWM": "MiB-peak-resident", "RssAnon": "MiB-anonymous"} {
		kib, _ := strconv.ParseFloat(string(regexp.MustCompile(field + `:\s*(\d+)`).FindSubmatch(status)[1]), 64)
		b.ReportMetric(kib/1024, unit)
	}
	b.ReportMetric(float64(largest)/1000, "kB-largest-page")
	b.ReportMetric(median, "ms-first-byte")
	b.ReportMetric(tail, "ms-first-byte-p99")
	b.ReportMetric(median/quantile("healthz", 0.5), "x-healthz")
	b.ReportMetric(0, "ns/op")
}

// startProcess runs `holdfastd ui` with a site's backend and key.
func startProcess(b *testing.B, s *site) (base string, pid int) {
	dir, address := b.TempDir(), port.Free(b)
	listener, err := net.Listen("unix", filepath.Join(dir, model.SocketFile))
	if err != nil {
		b.Fatal(err)
	}
	backend := &http.Server{Handler: model.Handler(s)}
	go backend.Serve(listener)
	b.Cleanup(func() { backend.Close() })
	os.WriteFile(filepath.Join(dir, model.KeyFile), []byte(s.secret), 0o644)
	os.Chmod(dir, 0o755) // its parent is private
	os.Chmod(listener.Addr().String(), 0o666)
	args := strings.Fields("ui --backend unix://" + model.SocketFile + " --session-key-file " + model.KeyFile + " --listen " + address)
	if os.Geteuid() == 0 {
		args = append(args, "--user", "65534")
	}
	cmd := exec.CommandContext(b.Context(), realceph.Binary(b, "holdfastd"), append(args, "--dir", dir, "--cluster-id", s.ClusterID)...)
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { cmd.Wait() })
	if err := wait.Until(b.Context(), 50*time.Millisecond, func() (bool, error) {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil, nil
	}); err != nil {
		b.Fatal(err)
	}
	return "http://" + address + "/", cmd.Process.Pid
}
