package osd

import (
	"context"
	"strings"
	"testing"
)

// statistics is a cluster whose manager responds with this text.
type statistics string

func (s statistics) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return []byte(s), nil
}

func (statistics) Mon(context.Context, map[string]any, []byte) ([]byte, error) { return nil, nil }

func TestOSDWithoutStatisticsIsNotForecastAsEmpty(t *testing.T) {
	for response, want := range map[statistics]string{
		`{"osd_stats": [{"osd": 3, "kb_used_data": 1024}]}`: "1 MiB",
		`{"osd_stats": [{"osd": 3, "kb_used_data": 0}]}`:    "as long as",
		`{"osd_stats": []}`: "as long as",
	} {
		d := &draft{node: &Node{Cluster: response}}
		if err := d.forecast(t.Context(), 3); err != nil || len(d.Notes) != 1 || !strings.Contains(d.Notes[0], want) {
			t.Errorf("%s: %q, %v", response, d.Notes, err)
		}
	}
}
