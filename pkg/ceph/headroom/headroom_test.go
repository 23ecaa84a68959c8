package headroom_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/headroom"
)

// monitors is a fake cluster with one OSD. It stops responding after a set number of changes.
type monitors struct {
	ratio, used float64
	kept        map[string]string
	changes     int // remaining
}

var errKilled = errors.New("killed")

func (m *monitors) Ask(_ context.Context, c headroom.Command) ([]byte, error) {
	value := func(i int) any { return c.Args[i].Value }
	change := func(do func()) ([]byte, error) {
		if m.changes--; m.changes < 0 {
			return nil, errKilled
		}
		do()
		return nil, nil
	}
	switch c.Prefix {
	case "osd dump":
		state := "exists"
		if m.used >= m.ratio {
			state = "full"
		}
		return fmt.Appendf(nil, `{"full_ratio":%v,"osds":[{"state":["up",%q]}],"pools":[{"flags_names":"hashpspool,full,full_quota"}]}`,
			float64(float32(m.ratio)), state), nil
	case "osd df":
		return fmt.Appendf(nil, `{"nodes":[{"name":"osd.0","utilization":%v}]}`, 100*m.used), nil
	case "config-key dump":
		return json.Marshal(m.kept)
	case "config-key set":
		return change(func() { m.kept[value(0).(string)] = value(1).(string) })
	case "config-key rm":
		return change(func() { delete(m.kept, value(0).(string)) })
	case "osd set-full-ratio":
		return change(func() { m.ratio = value(0).(float64) })
	}
	return nil, fmt.Errorf("unknown command %q", c.Prefix)
}

const many = 100

func full(used float64) *monitors {
	return &monitors{ratio: 0.95, used: used, kept: map[string]string{}, changes: many}
}

func TestTheRatioIsSetBackWhereverItsRaiserIsKilled(t *testing.T) {
	for changes := range 4 {
		m := full(0.951)
		m.changes = changes
		ratio, err := headroom.Raise(t.Context(), m, time.Now())
		if err == nil {
			if ratio != 0.961 || m.ratio != ratio {
				t.Errorf("raised to %v, returned %v", m.ratio, ratio)
			}
			_, err = headroom.Restore(t.Context(), m)
		}
		if !errors.Is(err, errKilled) {
			t.Fatalf("%d changes: %v", changes, err)
		}
		m.changes = many
		if _, err := headroom.Restore(t.Context(), m); err != nil || m.ratio != 0.95 || len(m.kept) != 0 {
			t.Errorf("%d changes: the ratio is %v, remembered is %v (%v)", changes, m.ratio, m.kept, err)
		}
	}
}

func TestTheRatioStaysWhileItsRaiserIsAtWork(t *testing.T) {
	m, now := full(0.955), time.Now()
	if _, err := headroom.Raise(t.Context(), m, now.Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if was, err := headroom.RestoreLate(t.Context(), m, now); was != 0 || err != nil || m.ratio == 0.95 {
		t.Errorf("set back too early: %v, %v", was, err)
	}
	if was, err := headroom.RestoreLate(t.Context(), m, now.Add(2*time.Minute)); was != 0.95 || err != nil || m.ratio != 0.95 {
		t.Errorf("not set back: %v, %v", was, err)
	}
}

func TestTheRatioIsRaisedOnlyForAFullClusterAndNeverTooHigh(t *testing.T) {
	if _, err := headroom.Raise(t.Context(), full(0.9), time.Now()); !errors.Is(err, headroom.ErrRoom) {
		t.Errorf("raised without need: %v", err)
	}
	if ratio, err := headroom.Raise(t.Context(), full(0.96), time.Now()); err != nil || ratio > headroom.Limit {
		t.Errorf("raised to %v, %v", ratio, err)
	}
	m := full(0.966)
	if _, err := headroom.Raise(t.Context(), m, time.Now()); !errors.Is(err, fault.Exhausted) || !strings.Contains(err.Error(), "osd.0") ||
		m.ratio != 0.95 {
		t.Errorf("raised to %v, %v", m.ratio, err)
	}
}
