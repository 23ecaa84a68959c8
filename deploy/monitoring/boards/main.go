// Command boards writes the Grafana dashboards, as JSON, to deploy/monitoring. `make generate` runs it. It is a separate module, so that
// the main module does not depend on Grafana's types.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/grafana/grafana-foundation-sdk/go/bargauge"
	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/common"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

func main() {
	if err := write(".."); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func write(dir string) error {
	for _, b := range boards() {
		text, err := b.encode()
		if err != nil {
			return fmt.Errorf("board %s: %w", b.title, err)
		}
		if err := os.WriteFile(filepath.Join(dir, b.file()), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// board is one dashboard.
type board struct {
	name, title, about string
	panels             []panel
}

func (b board) file() string { return "board-" + b.name + ".json" }

// Kinds of panels.
const (
	number = "number" // the newest value
	word   = "word"   // the name of the series, such as a state
	bars   = "bars"
	lines  = "lines"
)

// panel is one graph or figure. A row has 24 columns.
type panel struct {
	title, about string
	kind         string
	unit         string // Grafana's name of the unit
	width        uint32
	queries      []query
}

// query is a Prometheus query and the legend of its series.
type query struct{ expr, legend string }

// height returns the panel's height, which is smaller for panels that show a single value.
func (p panel) height() uint32 {
	if p.kind == number || p.kind == word {
		return 4
	}
	return 8
}

// source is the data source that the user selects at the top of the dashboard.
var source = common.DataSourceRef{Type: cog.ToPtr("prometheus"), Uid: cog.ToPtr("${datasource}")}

func (b board) encode() ([]byte, error) {
	all := dashboard.VariableOption{
		Text: dashboard.StringOrArrayOfString{String: cog.ToPtr("All")}, Value: dashboard.StringOrArrayOfString{String: cog.ToPtr("$__all")},
	}
	d := dashboard.NewDashboardBuilder(b.title).Uid("holdfast-"+b.name).Description(b.about).Tags([]string{"holdfast"}).Time("now-6h", "now").
		Refresh("30s").
		WithVariable(dashboard.NewDatasourceVariableBuilder("datasource").Label("Data source").Type("prometheus")).
		WithVariable(dashboard.NewQueryVariableBuilder("cluster").Label("Cluster").Datasource(source).Query(dashboard.StringOrMap{
			String: cog.ToPtr("label_values(holdfast_cluster_info, cluster)"),
		}).
			Refresh(dashboard.VariableRefreshOnTimeRangeChanged).IncludeAll(true).AllValue(".*").Current(all))
	for _, p := range b.panels {
		d.WithPanel(p.build())
	}
	built, err := d.Build()
	if err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(built, "", "  ")
	return append(text, '\n'), err
}

func (p panel) build() cog.Builder[dashboard.Panel] {
	var targets []cog.Builder[prometheusQuery]
	for i, q := range p.queries {
		target := prometheus.NewDataqueryBuilder().Datasource(source).Expr(q.expr).LegendFormat(q.legend).RefId(string(rune('A' + i)))
		if p.kind == lines {
			target.Range()
		} else {
			target.Instant()
		}
		targets = append(targets, target)
	}
	newest := common.NewReduceDataOptionsBuilder().Calcs([]string{"lastNotNull"})
	switch p.kind {
	case number, word:
		mode := common.BigValueTextModeAuto
		if p.kind == word {
			mode = common.BigValueTextModeName
		}
		return stat.NewPanelBuilder().Title(p.title).Description(p.about).Datasource(source).Unit(p.unit).Span(p.width).Height(p.height()).
			Targets(targets).
			ReduceOptions(newest).Orientation(common.VizOrientationAuto).GraphMode(common.BigValueGraphModeNone).
			ColorMode(common.BigValueColorModeNone).TextMode(mode)
	case bars:
		return bargauge.NewPanelBuilder().Title(p.title).Description(p.about).Datasource(source).Unit(p.unit).Span(p.width).Height(p.height()).
			Targets(targets).
			ReduceOptions(newest).Orientation(common.VizOrientationHorizontal).DisplayMode(common.BarGaugeDisplayModeBasic).Min(0).Max(1)
	default:
		return timeseries.NewPanelBuilder().Title(p.title).Description(p.about).Datasource(source).Unit(p.unit).Span(p.width).Height(p.height()).
			Targets(targets).Min(0).
			Legend(common.NewVizLegendOptionsBuilder().ShowLegend(true).DisplayMode(common.LegendDisplayModeList).
				Placement(common.LegendPlacementBottom)).
			Tooltip(common.NewVizTooltipOptionsBuilder().Mode(common.TooltipDisplayModeMulti).Sort(common.SortOrderDescending))
	}
}
