package metrics

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Families maps metric names to metric families.
type Families map[string]*dto.MetricFamily

// Source is a process whose metrics are merged into a combined metrics page.
type Source struct {
	Labels map[string]string // distinguish its series from other processes', such as by role
	Read   func(context.Context) (Families, error)
}

// scrapeUp reports for each source whether it responded. It has the source's labels.
const scrapeUp = "holdfast_scrape_up"

// Join reads all sources in parallel and merges them into one page. The cluster's metrics appear only once, and are taken from the first
// source that has them. If some sources do not respond or conflict with earlier sources, Join returns an error that names them, along with
// the remaining metrics.
func Join(ctx context.Context, sources []Source) (Families, error) {
	read, errs := make([]Families, len(sources)), make([]error, len(sources))
	var work sync.WaitGroup
	for i, s := range sources {
		work.Go(func() { read[i], errs[i] = s.Read(ctx) })
	}
	work.Wait()
	page, up := Families{}, &dto.MetricFamily{
		Name: new(scrapeUp), Help: new("Whether scraping a process's metrics succeeded."), Type: dto.MetricType_GAUGE.Enum(),
	}
	var failed []string
	for i, s := range sources {
		up.Metric = append(up.Metric, &dto.Metric{Label: labels(nil, s.Labels), Gauge: &dto.Gauge{Value: new(Truth(errs[i] == nil))}})
		if errs[i] != nil {
			failed = append(failed, fmt.Sprintf("%v: %v", s.Labels, errs[i]))
		}
		if names := page.add(read[i], s.Labels); len(names) > 0 {
			failed = append(failed, fmt.Sprintf("%v: the metrics %v have a different type in another scraped process", s.Labels, names))
		}
	}
	page[scrapeUp] = up
	if len(failed) > 0 {
		return page, fault.New(fault.Unavailable, "cannot collect metrics from %s", strings.Join(failed, "; "))
	}
	return page, nil
}

// add merges a process's metrics into f, with the extra labels. It returns the names of the metrics that it refused because f already
// contains them with a different type.
func (f Families) add(more Families, extra map[string]string) (refused []string) {
	reported := slices.ContainsFunc(slices.Collect(maps.Keys(f)), isClusterMetric)
	for name, family := range more {
		if reported && isClusterMetric(name) {
			continue
		}
		known := f[name]
		if known == nil {
			known = &dto.MetricFamily{Name: family.Name, Help: family.Help, Type: family.Type, Unit: family.Unit}
			f[name] = known
		}
		if known.GetType() != family.GetType() {
			refused = append(refused, name)
			continue
		}
		for _, m := range family.GetMetric() {
			m.Label = labels(m.GetLabel(), extra)
			known.Metric = append(known.Metric, m)
		}
	}
	return refused
}

// labels adds labels to a series, without replacing existing ones.
func labels(list []*dto.LabelPair, extra map[string]string) []*dto.LabelPair {
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		if !slices.ContainsFunc(list, func(l *dto.LabelPair) bool { return l.GetName() == name }) {
			list = append(list, &dto.LabelPair{Name: new(name), Value: new(extra[name])})
		}
	}
	slices.SortFunc(list, func(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) })
	return list
}

// Write writes a page in Prometheus' text format.
func (f Families) Write(w io.Writer) error {
	encoder := expfmt.NewEncoder(w, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if len(f[name].GetMetric()) == 0 {
			continue
		}
		if err := encoder.Encode(f[name]); err != nil {
			return fmt.Errorf("write metric %s: %w", name, err)
		}
	}
	return nil
}

// ContentType returns the content type of Write's output.
func ContentType() string { return string(expfmt.NewFormat(expfmt.TypeTextPlain)) }

// Own returns the source for this process's own metrics.
func Own(report func(context.Context, Values)) func(context.Context) (Families, error) {
	return func(ctx context.Context) (Families, error) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(Collector(func(v Values) { report(ctx, v) }))
		list, err := registry.Gather()
		page := Families{}
		for _, family := range list {
			page[family.GetName()] = family
		}
		if err != nil {
			return page, fmt.Errorf("gather metrics: %w", err)
		}
		return page, nil
	}
}

// maxPageSize is the maximum size of a metrics page that is read from another process.
const maxPageSize = 16 << 20

// Fetch returns a function that reads another process's metrics from url with the given HTTP client.
func Fetch(client *http.Client, url string) func(context.Context) (Families, error) {
	return func(ctx context.Context) (Families, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return nil, fmt.Errorf("request metrics: %w", err)
		}
		response, err := client.Do(request)
		if err != nil {
			return nil, fmt.Errorf("request metrics: %w", err)
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return nil, fault.New(fault.Unavailable, "request metrics: %s", response.Status)
		}
		parser := expfmt.NewTextParser(model.LegacyValidation)
		page, err := parser.TextToMetricFamilies(io.LimitReader(response.Body, maxPageSize))
		if err != nil {
			return nil, fmt.Errorf("read metrics: %w", err)
		}
		return page, nil
	}
}
