// Package metrics is the Prometheus code that Holdfast's processes share: values, the metrics of a Ceph cluster, a page that merges several
// processes, and access control.
// Invariant: a metric that several processes export has the same name, help text and labels in all of them.
package metrics

import "github.com/prometheus/client_golang/prometheus"

// PlanForecast is exported by each agent for its machine's plans, and by the coordinators for cluster-wide plans.
var PlanForecast = Describe("holdfast_plan_forecast_seconds",
	"Estimated remaining time of a running plan; the bound label is low, likely or high.",
	"plan", "bound")

// Describe creates the description of a metric.
func Describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Values is a channel that collects metric values.
type Values chan<- prometheus.Metric

// Set sets the value of a gauge.
func (v Values) Set(d *prometheus.Desc, value float64, labels ...string) {
	v <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

// Count sets the value of a counter.
func (v Values) Count(d *prometheus.Desc, value float64, labels ...string) {
	v <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, value, labels...)
}

// OneHot sets 1 for the current state and 0 for the others. The state is the last label.
func (v Values) OneHot(d *prometheus.Desc, is string, states []string, labels ...string) {
	for _, s := range states {
		v.Set(d, Truth(s == is), append(append([]string(nil), labels...), s)...)
	}
}

// Truth returns 1 for true and 0 for false.
func Truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Collector computes metrics when they are scraped. It describes none in advance, because the labels depend on the current objects.
type Collector func(Values)

var _ prometheus.Collector = Collector(nil)

// Describe implements prometheus.Collector.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(out chan<- prometheus.Metric) { c(out) }
