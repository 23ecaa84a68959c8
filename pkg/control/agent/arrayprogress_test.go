package agent_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
)

func TestHowFarAnArrayHasComeIsKeptWhileItLacksMembers(t *testing.T) {
	records := ledger.Of(t.TempDir())
	s, p := made(t, "media")
	record(t, records, p)
	now, lacks, kept := time.Unix(1e9, 0), 0, 0
	m := &agent.Monitor{
		Ledger: records, Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return now },
		Inventory: func() disk.Inventory { return disk.Inventory{Generation: 1} },
		Arrays:    func() ([]md.Array, error) { return []md.Array{{UUID: s.Arrays[0].UUID, Degraded: lacks}}, nil },
		Remember:  func(md.Array) error { kept++; return nil },
	}
	for _, c := range []struct {
		name  string
		lacks int
		after time.Duration
		want  int
	}{
		{"it has all members", 0, 0, 0},
		{"it loses one", 1, 5 * time.Second, 1},
		{"a moment later", 1, 5 * time.Second, 1},
		{"a minute later", 1, time.Minute, 2},
		{"it loses another", 2, 5 * time.Second, 3},
		{"all are back", 0, time.Hour, 3},
		{"it loses one again", 1, 5 * time.Second, 4},
	} {
		now, lacks = now.Add(c.after), c.lacks
		m.Look(t.Context())
		m.Mark(t.Context())
		if kept != c.want {
			t.Errorf("%s: kept %d times, want %d", c.name, kept, c.want)
		}
	}
}
