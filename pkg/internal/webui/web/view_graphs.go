package web

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// chart is a graph whose coordinates go from 0 to 1000.
type chart struct {
	Name      string
	Top, Half string // the labels of the vertical axis
	From, To  time.Time
	Lines     []chartLine
}

type chartLine struct{ Name, Path, Last, Mean, Most string }

type series struct {
	name  string
	value func(overview.Point) int64
}

// Period returns the graphs' period.
func (v *view) Period() string { return cmp.Or(v.Query.Get("period"), "hour") }

// Charts returns nothing if the period has no measurement.
func (v *view) Charts() []chart {
	i := slices.IndexFunc(v.Details.Graphs, func(g overview.Graph) bool { return g.Period == v.Period() && len(g.Points) > 0 })
	if i < 0 {
		return nil
	}
	g, now := v.Details.Graphs[i], v.server.Now()
	size := func(n int64) string { return storage.Bytes(n).String() }
	return []chart{
		newChart("throughput", g, now, int64(storage.MiB), func(n int64) string { return size(n) + "/s" },
			series{"read", func(p overview.Point) int64 { return p.Read }}, series{"written", func(p overview.Point) int64 { return p.Written }}),
		newChart("latency", g, now, int64(10*time.Millisecond), func(n int64) string { return fmt.Sprintf("%.1f ms", float64(n)/1e6) },
			series{"slowest", func(p overview.Point) int64 { return p.Latency }}),
		newChart("space", g, now, int64(max(v.Raw, storage.MiB)), size, series{"used", func(p overview.Point) int64 { return p.Used }}),
	}
}

// newChart doubles the top of the axis until all points fit. A step without a measurement interrupts the lines.
func newChart(name string, g overview.Graph, now time.Time, top int64, format func(int64) string, all ...series) chart {
	for _, s := range all {
		for _, p := range g.Points {
			for top < s.value(p) && top < math.MaxInt64/2 {
				top *= 2
			}
		}
	}
	span := g.Step * time.Duration(g.Steps)
	c := chart{Name: name, Top: format(top), Half: format(top / 2), From: now.Add(-span), To: now}
	for _, s := range all {
		var line strings.Builder
		var value, sum, most, next int64
		for _, p := range g.Points {
			value = s.value(p)
			x, y := min(1000, 1000*time.Unix(p.Start, 0).Sub(c.From).Seconds()/span.Seconds()), 1000-1000*float64(value)/float64(top)
			if p.Start == next {
				fmt.Fprintf(&line, "L%.0f %.0f", x, y)
			} else {
				fmt.Fprintf(&line, "M%.0f %.0fh2", x, y) // a single point must be visible
			}
			sum, most, next = sum+value, max(most, value), p.Start+int64(g.Step/time.Second)
		}
		c.Lines = append(c.Lines, chartLine{s.name, line.String(), format(value), format(sum / int64(len(g.Points))), format(most)})
	}
	return c
}
