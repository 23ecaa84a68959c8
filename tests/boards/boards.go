// Package boards reads the queries of the boards for Grafana, and divides them between two tests.
//
// Invariant: each query must give a series, either of a healthy cluster in tests/standalone or of the troubles in pkg/standalone.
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

// Queries returns the queries of all boards in dir, as Grafana sends them for all clusters. Rates are taken over interval.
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

// Staged reports whether the query needs something that a healthy test cluster lacks: trouble, plans at work, storage stacks, disks that tell
// their health, or attached volumes.
func (q Query) Staged() bool { return staged.MatchString(q.Expr) }

// Labelled returns a query for only the series that have all labels of the legend.
func (q Query) Labelled() string {
	query := "(" + q.Expr + ")"
	for _, m := range label.FindAllStringSubmatch(q.LegendFormat, -1) {
		query += " unless on (" + m[1] + ") vector(1)" // vector(1) has no labels, so it matches the series that lack this one
	}
	return query
}
