package supervisor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

var (
	hostFree       = metrics.Describe("holdfast_host_free_bytes", "Free space on the file system that contains the data directory.")
	volumesByKind  = metrics.Describe("holdfast_volumes", "Number of CSI volumes.", "driver")
	daemonRestarts = metrics.Describe("holdfast_daemon_restarts_total", "Restarts of a daemon since the supervisor started.", "daemon")
	daemonState    = metrics.Describe("holdfast_daemon_state", "State of each daemon (1 for the current state).", "daemon", "state")
	daemonUptime   = metrics.Describe("holdfast_daemon_uptime_seconds", "How long a daemon has been running.", "daemon")
	volumeMounted  = metrics.Describe("holdfast_volume_mounted",
		"1 if a volume that should be mounted on this machine is mounted and works.", "volume", "driver")
	writeProbeSuccess = metrics.Describe("holdfast_write_probe_success", "1 if a test write has completed in the last 15 seconds.")
	csiScrapeUp       = metrics.Describe("holdfast_csi_scrape_up", "Whether the metrics of the CSI services could be scraped.")
)

// figures combines the last observation with the supervisor's own data.
func (s *Supervisor) figures(st *statusapi.Status) metrics.Cluster {
	seen, _, _ := s.observer.snapshot()
	c := seen.Figures(admin.Report{Health: st.Health, Checks: st.Checks})
	c.FSID, c.DataDir, c.Age = st.FSID, st.DataDir, st.AgeSeconds
	return c
}

// setHostMetrics sets the metrics of this machine.
func setHostMetrics(v metrics.Values, st *statusapi.Status) {
	if st.AgeSeconds >= 0 {
		v.Set(hostFree, float64(st.Capacity.HostFree))
	}
	for driver, count := range map[string]int{"rbd": st.Volumes.RBD, "cephfs": st.Volumes.CephFS} {
		if count >= 0 {
			v.Set(volumesByKind, float64(count), driver)
		}
	}
	for _, d := range st.Daemons {
		v.Count(daemonRestarts, float64(d.Restarts), d.Name)
		v.OneHot(daemonState, d.State, []string{statusapi.DaemonRunning, statusapi.DaemonBackoff, statusapi.DaemonStopped}, d.Name)
		v.Set(daemonUptime, d.Uptime, d.Name)
	}
}

// reportProbes adds the results of the supervisor's own tests.
func (s *Supervisor) reportProbes(v metrics.Values) {
	v.Set(writeProbeSuccess, metrics.Truth(s.prober.probeResult() == health.ProbeWritten))
	for _, m := range s.mounts.Current(s.life.IsUp()) {
		if m.Volume.ID != "" && (len(m.Targets) > 0 || m.State != csiclient.MountWorks) {
			v.Set(volumeMounted, metrics.Truth(m.State == csiclient.MountWorks), cmp.Or(m.Volume.Name, m.Volume.ID), driverLabel[m.Volume.Driver])
		}
	}
}

var driverLabel = map[storage.Driver]string{storage.RBD: "rbd", storage.CephFS: "cephfs"}

// coordinatorScrapeTimeout is the timeout for a coordinator's metrics: the leader may wait for Ceph. Prometheus waits ten seconds by
// default.
const coordinatorScrapeTimeout = 7 * time.Second

// sources lists all of the cluster's processes that have metrics. The role label is holdfastd's name for the service.
func (s *Supervisor) sources() []metrics.Source {
	list := []metrics.Source{{Labels: map[string]string{"role": "standalone"}, Read: metrics.Own(func(ctx context.Context, v metrics.Values) {
		st := s.polledStatus(ctx)
		s.figures(st).Tell(v)
		setHostMetrics(v, st)
		setBackupMetrics(v, st)
		setMirrorMetrics(v, st)
		s.reportProbes(v)
	})}}
	add := func(name string, within time.Duration, labels map[string]string) {
		fetch := metrics.Fetch(jsonrpc.NewUnixClient(s.in.MetricsSocket(name)), "http://"+name+"/metrics")
		read := func(ctx context.Context) (metrics.Families, error) {
			ctx, cancel := context.WithTimeout(ctx, within)
			defer cancel()
			return fetch(ctx)
		}
		if name == child.CSI {
			read = withCSIUp(read)
		}
		list = append(list, metrics.Source{Labels: labels, Read: read})
	}
	if s.in.State.CSI {
		add(child.CSI, installation.StatusPollTimeout, map[string]string{"role": "csi"})
	}
	if s.processes.RunsAgent() {
		add(child.Agent, installation.StatusPollTimeout, map[string]string{"role": "agent"})
	}
	for _, c := range s.in.Coordinators() {
		add(services.ChildCoordinator(c), coordinatorScrapeTimeout, map[string]string{"role": "coordinator", "member": c.Name})
	}
	return list
}

// withCSIUp adds a separate metric for whether the CSI services responded.
func withCSIUp(read func(context.Context) (metrics.Families, error)) func(context.Context) (metrics.Families, error) {
	return func(ctx context.Context) (metrics.Families, error) {
		page, err := read(ctx)
		// The error is ignored, because collecting a single value cannot fail.
		all, _ := metrics.Own(func(_ context.Context, v metrics.Values) { v.Set(csiScrapeUp, metrics.Truth(err == nil)) })(ctx)
		maps.Copy(all, page)
		return all, err
	}
}

func (s *Supervisor) handleMetrics(w http.ResponseWriter, r *http.Request) {
	page, err := metrics.Join(r.Context(), s.sources())
	if err != nil { // the metrics report this error too
		s.in.Tools.Log.Debug("metrics are incomplete", logging.KeyError, err)
	}
	w.Header().Set("Content-Type", metrics.ContentType())
	_ = page.Write(w) // fails only if the client disconnects
}

// handleHealthz responds with 200 if the cluster is usable, otherwise with 503 and the reason.
func (s *Supervisor) handleHealthz(w http.ResponseWriter, r *http.Request) {
	st := s.polledStatus(r.Context())
	if st.State != statusapi.StateUp || st.Health == health.Err || st.Health == health.Unknown {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintf(w, "%s %s, %s old\n", st.State, st.Health, time.Duration(st.AgeSeconds*float64(time.Second)).Round(time.Second))
}
