// Package boards reads the queries of the Grafana dashboards and divides them between two tests.
//
// Invariant: each query must return a series, either for a healthy cluster in tests/machine/single or for the simulated faults in
// pkg/machine/supervisor.
package boards

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Query is one query of a panel.
type Query struct{ Expr, LegendFormat string }

// Queries returns the queries of all dashboards in dir, in the form that Grafana sends when all clusters are selected. Rates are computed
// over interval.
func Queries(t testing.TB, dir, interval string) (list []Query) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "board-*.json"))
	if err != nil || len(names) != 3 {
		t.Fatalf("boards: %v, %v", names, err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var board struct{ Panels []struct{ Targets []Query } }
		if err := json.Unmarshal(text, &board); err != nil {
			t.Fatal(err)
		}
		for _, p := range board.Panels {
			for _, q := range p.Targets {
				q.Expr = strings.NewReplacer("$cluster", ".*", "$__rate_interval", interval).Replace(q.Expr)
				list = append(list, q)
			}
		}
	}
	return list
}

var (
	staged = regexp.MustCompile(`_check|code!="OK"|holdfast_(plan_forecast|array_|disk_smart|csi_attach_)`)
	label  = regexp.MustCompile(`{{(\w+)}}`)
)

// Staged reports whether the query needs something that a healthy test cluster lacks: faults, running plans, storage stacks, disks that
// report their health, or attached volumes.
func (q Query) Staged() bool { return staged.MatchString(q.Expr) }

// Labelled returns the query restricted to the series that have every label used in the legend.
func (q Query) Labelled() string {
	query := "(" + q.Expr + ")"
	for _, m := range label.FindAllStringSubmatch(q.LegendFormat, -1) {
		query += " unless on (" + m[1] + ") vector(1)" // vector(1) has no labels, so it matches series that lack this label
	}
	return query
}
