package server

import (
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc/codes"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Metrics are the Prometheus metrics of the CSI services.
type Metrics struct {
	registry *prometheus.Registry
	calls    *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	inFlight *prometheus.GaugeVec
	attach   *prometheus.HistogramVec
	mkfs     *prometheus.HistogramVec
	fences   *prometheus.CounterVec

	reclaims       *prometheus.CounterVec
	reclaimedBytes *prometheus.CounterVec
	orphans        *prometheus.GaugeVec
	lost           *prometheus.GaugeVec
	capsMissing    *prometheus.GaugeVec
}

// NewMetrics returns the metrics in a new registry, which also includes the process and Go runtime metrics. The mapError function returns
// the error from the last read of the cluster map.
func NewMetrics(version string, mapError func() error) *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "holdfast_csi_calls_total", Help: "Completed CSI calls, by driver, method and gRPC code.",
		}, []string{"driver", "method", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "holdfast_csi_call_seconds", Help: "How long CSI calls took.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 17), // buckets from 1 ms to 65 s
		}, []string{"driver", "method"}),
		inFlight: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "holdfast_csi_calls_in_flight", Help: "CSI calls in progress.",
		}, []string{"driver", "method"}),
		attach: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "holdfast_csi_attach_seconds", Help: "Time taken to attach a volume to the node, by attach method.",
			Buckets: prometheus.ExponentialBuckets(0.01, 2, 13),
		}, []string{"driver", "attacher", "code"}),
		mkfs: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "holdfast_csi_mkfs_seconds", Help: "How long creating a file system took.",
			Buckets: prometheus.ExponentialBuckets(0.01, 2, 13),
		}, []string{"fs", "code"}),
	}
	m.fences = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holdfast_csi_fences_total", Help: "Number of times that a node was fenced or unfenced.",
	}, []string{"driver", "change"})
	m.reclaims = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holdfast_csi_reclaims_total", Help: "Space reclaim operations on volumes (trim, sparsify), by gRPC code.",
	}, []string{"driver", "how", "code"})
	m.reclaimedBytes = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holdfast_csi_reclaimed_bytes_total", Help: "Bytes that were freed by trim and sparsify.",
	}, []string{"driver", "how"})
	m.orphans = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "holdfast_csi_orphans", Help: "Number of orphaned images, snapshots and volume records found by the last search (holdfast volume " +
			"orphans).",
	}, []string{"driver", "kind"})
	m.lost = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "holdfast_csi_lost", Help: "Number of volumes and snapshots whose data was removed outside of Holdfast. Absent while unknown.",
	}, []string{"driver"})
	m.capsMissing = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "holdfast_csi_caps_missing", Help: "1 if the provisioner's Ceph user cannot copy CephFS volumes. Absent while unknown.",
	}, []string{"cluster_id"})
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "holdfast_build_info", Help: "The running version.", ConstLabels: prometheus.Labels{"version": version},
	})
	info.Set(1)
	stale := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_csi_cluster_map_stale", Help: "1 if the cluster map file cannot be read and its last valid version is still in use.",
	}, func() float64 {
		if mapError() != nil {
			return 1
		}
		return 0
	})
	m.registry.MustRegister(m.calls, m.latency, m.inFlight, m.attach, m.mkfs, m.fences, m.reclaims, m.reclaimedBytes, m.orphans, m.lost,
		m.capsMissing, info, stale, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

func (m *Metrics) start(driver, method string) func(codes.Code, time.Duration) {
	m.inFlight.WithLabelValues(driver, method).Inc()
	return func(code codes.Code, took time.Duration) {
		m.inFlight.WithLabelValues(driver, method).Dec()
		m.calls.WithLabelValues(driver, method, code.String()).Inc()
		m.latency.WithLabelValues(driver, method).Observe(took.Seconds())
	}
}

// Attached records an attempt to attach. attacher is "" if none was found.
func (m *Metrics) Attached(driver storage.Driver, attacher string, took time.Duration, err error) {
	m.attach.WithLabelValues(string(driver), attacher, fault.Code(err).String()).Observe(took.Seconds())
}

// Formatted records an mkfs.
func (m *Metrics) Formatted(fs string, took time.Duration, err error) {
	m.mkfs.WithLabelValues(fs, fault.Code(err).String()).Observe(took.Seconds())
}

// Fenced records that a node was fenced from a volume, or that the fence was lifted.
func (m *Metrics) Fenced(driver storage.Driver, lifted bool) {
	change := "set"
	if lifted {
		change = "lifted"
	}
	m.fences.WithLabelValues(string(driver), change).Inc()
}

// Trimmed records the result of a trim.
func (m *Metrics) Trimmed(driver storage.Driver, bytes storage.Bytes, err error) {
	m.Reclaimed(driver, "trim", bytes, err)
}

// Reclaimed records the space that a volume freed.
func (m *Metrics) Reclaimed(driver storage.Driver, how string, bytes storage.Bytes, err error) {
	m.reclaims.WithLabelValues(string(driver), how, fault.Code(err).String()).Inc()
	m.reclaimedBytes.WithLabelValues(string(driver), how).Add(float64(bytes))
}

// Orphans records the result of an orphan search.
func (m *Metrics) Orphans(driver storage.Driver, byKind map[string]int) {
	for kind, n := range byKind {
		m.orphans.WithLabelValues(string(driver), kind).Set(float64(n))
	}
}

// Lost records the number of volumes and snapshots whose data is missing.
func (m *Metrics) Lost(driver storage.Driver, n int) {
	m.lost.WithLabelValues(string(driver)).Set(float64(n))
}

// LostUnknown removes the number of lost volumes and snapshots.
func (m *Metrics) LostUnknown(driver storage.Driver) { m.lost.DeleteLabelValues(string(driver)) }

// CapsMissing records whether the provisioner's Ceph user lacks caps in a cluster.
func (m *Metrics) CapsMissing(cluster storage.ClusterID, areMissing bool) {
	m.capsMissing.WithLabelValues(string(cluster)).Set(map[bool]float64{true: 1}[areMissing])
}

// Handler serves /metrics and /healthz. /healthz shows only that the process responds: an unreachable cluster or a bad cluster map is no
// reason to restart it.
func (m *Metrics) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return mux
}
