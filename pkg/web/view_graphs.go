package web

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// chart is a graph whose coordinates go from 0 to 1000.
type chart struct {
	Name string
	// Values label the vertical axis from the top, and Times the horizontal one, both at equal distances.
	Values, Times []string
	Grid          string
	Lines         []chartLine
}

type chartLine struct{ Name, Path, Last, Mean, Most string }

type series struct {
	name  string
	value func(model.Point) int64
}

// Period returns the graphs' period.
func (v healthView) Period() string { return cmp.Or(v.Query.Get("period"), "hour") }

// Charts returns nothing if the period has no measurement.
func (v healthView) Charts() []chart {
	i := slices.IndexFunc(v.Details.Graphs, func(g model.Graph) bool { return g.Period == v.Period() && len(g.Points) > 0 })
	if i < 0 {
		return nil
	}
	g, now := v.Details.Graphs[i], v.server.Now()
	size := func(n int64) string { return storage.Bytes(n).String() }
	rate := func(n int64) string { return size(n) + "/s" }
	latency := func(n int64) string { return strconv.FormatFloat(math.Round(float64(n)/1e5)/10, 'f', -1, 64) + " ms" }
	charts := []chart{
		newChart("throughput", g, now, 4*int64(storage.MiB), rate,
			series{"read", func(p model.Point) int64 { return p.Read }}, series{"written", func(p model.Point) int64 { return p.Written }}),
		newChart("latency", g, now, int64(20*time.Millisecond), latency, series{"slowest", func(p model.Point) int64 { return p.Latency }}),
		newChart("space", g, now, int64(max(v.Raw, storage.MiB)), size, series{"used", func(p model.Point) int64 { return p.Used }}),
	}
	if space := &charts[2]; space.Values[0] == size(int64(v.Raw)) {
		space.Values = []string{"100 %", "75 %", "50 %", "25 %", "0"}
	}
	for i := range charts {
		charts[i].Times, charts[i].Grid = v.timeAxis(g.Step * time.Duration(g.Steps))
	}
	return charts
}

// timeAxis labels the axis with round ages, which need no time zone.
func (v healthView) timeAxis(span time.Duration) (labels []string, grid string) {
	unit, key, parts := time.Minute, "graph.minutes", 4
	switch {
	case span > 48*time.Hour:
		unit, key, parts = 24*time.Hour, "graph.days", 3
	case span > 2*time.Hour:
		unit, key = time.Hour, "graph.hours"
	}
	for i := range parts {
		labels = append(labels, v.language.text(key, int(span/unit)*(parts-i)/parts))
		grid += fmt.Sprintf("M%d 0V1000", 1000*i/parts)
	}
	return append(labels, v.language.text("graph.now")), grid + "M1000 0V1000M0 0H1000M0 250H1000M0 500H1000M0 750H1000M0 1000H1000"
}

// newChart doubles the top of the axis until all points fit. A step without a measurement interrupts the lines.
func newChart(name string, g model.Graph, now time.Time, top int64, format func(int64) string, all ...series) chart {
	for _, s := range all {
		for _, p := range g.Points {
			for top < s.value(p) && top < math.MaxInt64/2 {
				top *= 2
			}
		}
	}
	span := g.Step * time.Duration(g.Steps)
	c := chart{Name: name, Values: []string{format(top), format(top / 4 * 3), format(top / 2), format(top / 4), "0"}}
	for _, s := range all {
		var line strings.Builder
		var value, sum, most, next int64
		for _, p := range g.Points {
			value = s.value(p)
			x, y := min(1000, 1000*time.Unix(p.Start, 0).Sub(now.Add(-span)).Seconds()/span.Seconds()), 1000-1000*float64(value)/float64(top)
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
