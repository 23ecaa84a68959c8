package agent

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
)

// These are the agent's metrics. A state has one series for each value, and only the current value's series is 1.
var (
	descInfo       = metrics.Describe("holdfast_agent_info", "The running agent.", "node", "version")
	descGeneration = metrics.Describe("holdfast_disks_generation",
		"Version counter of the disk inventory; increases whenever the node's disks change.")
	descScanned = metrics.Describe("holdfast_disks_scanned_timestamp_seconds", "Time at which the last full scan of the disks finished.")
	descDisks   = metrics.Describe("holdfast_disks", "Number of disks in the node, labelled by whether they are free.", "state")
	descHealth  = metrics.Describe("holdfast_disk_health",
		"The health state of a disk (1 for the current state). A disk that is in standby or does not respond keeps its last state.",
		"disk", "state")
	descSMART = metrics.Describe("holdfast_disk_smart",
		"SMART values of a disk: temperature, power-on hours, sector and error counts, and percentages.", "disk",
		"attribute")
	descRaw   = metrics.Describe("holdfast_disk_smart_raw", "Raw values of the ATA SMART attribute table.", "disk", "id", "name")
	descArray = metrics.Describe("holdfast_array_state", "The state of a stack's array (1 for the current state): clean, degraded, down.",
		"stack",
		"array", "state")
	descSync = metrics.Describe("holdfast_array_sync_percent", "The progress of md's resync, reshape or scrub of an array.", "stack",
		"array", "action")
	descMismatch = metrics.Describe("holdfast_array_mismatch_sectors", "Mismatched sectors that the last scrub of an array found.",
		"stack", "array")
	descPlan = metrics.Describe("holdfast_plan_state", "The phase of each unfinished plan (1 for the current phase).", "plan",
		"subject", "state")
	descProgress = metrics.Describe("holdfast_plan_step_percent", "The progress of the current step of a running plan.", "plan", "step")
	descCheck    = metrics.Describe("holdfast_agent_check", "The number of failing checks, by health code.", "code", "severity")
)

// collectMetrics reports the current metrics.
func (a *Agent) collectMetrics(v metrics.Values, s Sight) {
	v.Set(descInfo, 1, a.Node, a.Version)
	collectDisks(v, s)
	collectArrays(v, s)
	list, err := a.Ledger.List()
	if err != nil {
		v <- prometheus.NewInvalidMetric(descPlan, err)
		return
	}
	for _, e := range list {
		collectPlan(v, a.view(e).Status, e.Plan.Subject)
	}
	type key struct{ code, severity string }
	count := map[key]float64{}
	for _, check := range a.checks(list) {
		count[key{check.Code, string(check.Severity)}]++
	}
	for k, n := range count {
		v.Set(descCheck, n, k.code, k.severity)
	}
}

func collectDisks(v metrics.Values, s Sight) {
	if s.Inventory.Generation == 0 {
		return // report nothing, because zero would mean that there are no disks
	}
	v.Set(descGeneration, float64(s.Inventory.Generation))
	v.Set(descScanned, float64(s.Inventory.Scanned.Unix()))
	count := map[string]float64{"free": 0, "used": 0}
	for _, d := range s.Inventory.Disks {
		switch {
		case d.Because(storage.ReasonKind):
		case d.Free():
			count["free"]++
		default:
			count["used"]++
		}
	}
	for state, n := range count {
		v.Set(descDisks, n, state)
	}
	for id, h := range s.Health {
		collectHealth(v, string(id), h)
	}
}

// collectHealth omits the values that the disk does not report.
func collectHealth(v metrics.Values, id string, h smart.Health) {
	for _, s := range []smart.State{smart.Good, smart.Worn, smart.Failing, smart.Asleep, smart.Unknown} {
		v.Set(descHealth, metrics.Truth(s == h.State || s == h.Last), id, string(s))
	}
	for name, value := range map[string]int64{
		"temperature_celsius": h.Temperature, "power_on_hours": h.PowerOnHours, "reallocated_sectors": h.Reallocated,
		"pending_sectors":      h.Pending,
		"uncorrectable_errors": h.Uncorrectable, "used_percent": h.Used, "available_spare_percent": h.Spare,
	} {
		if value >= 0 {
			v.Set(descSMART, float64(value), id, name)
		}
	}
	seen := map[int]bool{}
	for _, a := range h.Attributes {
		if !seen[a.ID] {
			v.Set(descRaw, float64(a.Raw), id, strconv.Itoa(a.ID), a.Name)
		}
		seen[a.ID] = true
	}
}

func collectArrays(v metrics.Values, s Sight) {
	for _, a := range s.Arrays {
		state := "clean"
		switch {
		case !a.Runs:
			state = "down"
		case a.Array.Degraded > 0:
			state = "degraded"
		}
		v.OneHot(descArray, state, []string{"clean", "degraded", "down"}, a.Stack, a.Name)
		if !a.Runs {
			continue
		}
		v.Set(descMismatch, float64(a.Array.Mismatches), a.Stack, a.Name)
		if a.Array.Total > 0 {
			v.Set(descSync, 100*float64(a.Array.Done)/float64(a.Array.Total), a.Stack, a.Name, a.Array.Action)
		}
	}
}

func collectPlan(v metrics.Values, s executor.Status, subject string) {
	if s.Phase.Final() {
		return
	}
	id := string(s.Plan)
	var phases []string
	for _, p := range []plan.Phase{plan.Proposed, plan.Waiting, plan.Running, plan.Stopped, plan.Cancelled, plan.Paused} {
		phases = append(phases, string(p))
	}
	v.OneHot(descPlan, string(s.Phase), phases, id, subject)
	v.Set(metrics.PlanForecast, float64(s.Forecast), id, "likely")
	if s.Progress.Total > 0 {
		v.Set(descProgress, 100*float64(s.Progress.Done)/float64(s.Progress.Total), id, strconv.Itoa(s.Step+1))
	}
}

// ServeMetrics serves /metrics and /healthz until ctx is done.
func (a *Agent) ServeMetrics(ctx context.Context, listener net.Listener, view func() Sight) error {
	return jsonrpc.Serve(ctx, listener, a.MetricsHandler(view))
}

// MetricsHandler serves /metrics, and /healthz, which shows only that the process responds.
func (a *Agent) MetricsHandler(view func() Sight) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics.Collector(func(v metrics.Values) { a.collectMetrics(v, view()) }))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return mux
}
