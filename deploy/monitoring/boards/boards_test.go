package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/bargauge"
	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"sigs.k8s.io/yaml"
)

// TestGrafanaReadsTheBoards decodes the committed files into Grafana's own types and rejects unknown fields.
func TestGrafanaReadsTheBoards(t *testing.T) {
	runtime := cog.NewRuntime()
	runtime.RegisterPanelcfgVariant(stat.VariantConfig())
	runtime.RegisterPanelcfgVariant(bargauge.VariantConfig())
	runtime.RegisterPanelcfgVariant(timeseries.VariantConfig())
	runtime.RegisterDataqueryVariant(prometheus.VariantConfig())
	for _, b := range boards() {
		want, err := b.encode()
		if err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(filepath.Join("..", b.file()))
		if err != nil || string(got) != string(want) {
			t.Errorf("%s is not what `make generate` writes (%v): run it, and commit the file", b.file(), err)
		}
		var d dashboard.Dashboard
		if err := strictly(got, &d); err != nil {
			t.Errorf("%s: %v", b.file(), err)
		}
		overlaps(t, b.file(), panels(t, got))
		for _, p := range b.panels {
			for _, q := range p.queries {
				if !strings.Contains(q.expr, `cluster=~"$cluster"`) {
					t.Errorf("%s, %s: the query is not of the chosen cluster: %s", b.file(), p.title, q.expr)
				}
			}
		}
	}
}

// strictly decodes text and rejects unknown fields. On success, Grafana's types return an empty error list, which is not nil.
func strictly(text []byte, into interface{ UnmarshalJSONStrict([]byte) error }) error {
	err := into.UnmarshalJSONStrict(text)
	var list cog.BuildErrors
	if errors.As(err, &list) && len(list) == 0 {
		return nil
	}
	return err
}

// panels returns a dashboard's panels. Grafana's dashboard type drops them when decoding, because of the non-nil empty error list (see
// strictly).
func panels(t *testing.T, text []byte) []dashboard.Panel {
	t.Helper()
	var raw struct{ Panels []json.RawMessage }
	if err := json.Unmarshal(text, &raw); err != nil || len(raw.Panels) == 0 {
		t.Fatalf("%d panels, %v", len(raw.Panels), err)
	}
	list := make([]dashboard.Panel, len(raw.Panels))
	for i, one := range raw.Panels {
		if err := errors.Join(strictly(one, &dashboard.Panel{}), json.Unmarshal(one, &list[i])); err != nil {
			t.Fatalf("panel %d: %v", i, err)
		}
		if q, ok := list[i].Targets[0].(*prometheus.Dataquery); !ok || q.Expr == "" {
			t.Errorf("panel %d asks by %T", i, list[i].Targets[0])
		}
	}
	return list
}

func overlaps(t *testing.T, file string, list []dashboard.Panel) {
	t.Helper()
	taken := map[[2]uint32]string{}
	for _, p := range list {
		at := p.GridPos
		if at.X+at.W > 24 {
			t.Errorf("%s: %s is wider than the board", file, *p.Title)
		}
		for x := at.X; x < at.X+at.W; x++ {
			for y := at.Y; y < at.Y+at.H; y++ {
				if other := taken[[2]uint32{x, y}]; other != "" {
					t.Fatalf("%s: %s lies on %s", file, *p.Title, other)
				}
				taken[[2]uint32{x, y}] = *p.Title
			}
		}
	}
}

// TestPrometheusOperatorReadsTheObjects rejects fields that the operator's types do not know.
func TestPrometheusOperatorReadsTheObjects(t *testing.T) {
	for name, object := range map[string]any{
		"podmonitor.yaml": &monitoring.PodMonitor{}, "podmonitor-agents.yaml": &monitoring.PodMonitor{},
		"servicemonitor.yaml": &monitoring.ServiceMonitor{}, "prometheusrule.yaml": &monitoring.PrometheusRule{},
	} {
		text, err := os.ReadFile(filepath.Join("..", name))
		if err == nil {
			err = yaml.UnmarshalStrict(text, object)
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
