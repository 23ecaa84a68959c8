package backend

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/support"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func TestAJobNeedsItsConfirmationOutlivesItsRequestAndReportsAnInterruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, runs := &machine{}, 0
		task := Task{Title: "rollback", IsJob: true, Loss: &model.Loss{Confirmation: "photos"}}
		task.Run = func(ctx context.Context, progress func(string)) (model.Result, error) {
			runs++
			progress("half")
			<-ctx.Done()
			return model.Result{}, ctx.Err()
		}
		b := m.start(t, func(c *Config) { c.Prepare = func(context.Context, model.Action) (Task, error) { return task, nil } })
		for i, want := range []error{fault.Denied, nil, fault.Busy} {
			a := model.Action{Verb: model.RollBack, User: "ann", Confirmation: "photos"[:min(6, 5+i)]}
			if _, err := b.Act(t.Context(), a); !errors.Is(err, want) {
				t.Errorf("request %d: got %v, want %v", i, err, want)
			}
		}
		if jobs := after(t, b, 2*day).Jobs; runs != 1 || len(jobs) != 1 || jobs[0].Progress != "half" || !jobs[0].Finished.IsZero() {
			t.Errorf("%d runs, and the jobs %+v", runs, jobs)
		}
		b.Close()
		events := after(t, m.start(t), 0).Events
		if len(events) != 2 || events[0].Who != "ann" || !strings.HasPrefix(events[0].Text, "failed: rollback: it was interrupted") {
			t.Errorf("the events are %+v", events)
		}
	})
}

func TestTheGraphsHaveAFixedSizeAndWriteLessThan20MBADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		point := model.Point{Read: 1e10, Written: 1e10, Latency: 1e9, Used: 1e15}
		full := stored{Version: historyVersion}
		for age := 40 * day; age > 0; age -= 10 * time.Minute {
			full.addPoint(point, time.Now().Add(-age))
		}
		full.Events = slices.Repeat([]model.Event{{Who: "admin", Text: strings.Repeat("x", maxEventText)}}, maxEvents)
		m, written := &machine{}, 0
		m.history, _ = json.Marshal(full)
		outage := time.Now().Add(day - 10*time.Minute)
		b := m.start(t, func(c *Config) {
			c.Save = func(_ context.Context, data []byte) error { m.history, written = data, written+len(data); return nil }
			var traffic commands.Traffic
			c.Measure = func(context.Context) (Reading, error) {
				if !time.Now().Before(outage) {
					return Reading{}, errors.New("no manager")
				}
				kib := point.Read * int64(measureInterval/time.Second) / 1024
				traffic.Read, traffic.Written = traffic.Read+kib, traffic.Written+kib
				return Reading{map[int64]commands.Traffic{1: traffic}, point.Used, time.Duration(point.Latency)}, nil
			}
		})
		time.Sleep(day - time.Second)
		b.Close()
		t.Logf("wrote %d bytes", written)
		if written > 20e6 || bytes.Count(m.history, []byte(`"t":`)) != 60+96+120 {
			t.Errorf("the history is %s", m.history)
		}
		d, err := m.start(t).Read(t.Context(), model.Query{Topic: model.TopicGraphs})
		if err != nil || len(d.Graphs[0].Points) != 50 || len(d.Graphs[2].Points) != 120 || d.Graphs[2].Points[119].Used != point.Used {
			t.Errorf("after a restart: %+v, %v", d.Graphs, err)
		}
	})
}

func TestALogHasNoSecretsAndNoOtherFileCanBeRead(t *testing.T) {
	dir := t.TempDir()
	os.Mkdir(dir+"/log", 0o700)
	os.WriteFile(dir+"/key.log", []byte("key"), 0o600)
	os.Symlink("../key.log", dir+"/log/link.log")
	os.WriteFile(dir+"/log/mon.log", []byte("first Error\nsecond\nerror with password=hunter22\n"), 0o600)
	for q, want := range map[[2]string]string{
		{"", "ERROR"}: "[error with password=[removed] first Error]", {"mon.log", "error first"}: "[first Error]", {"", "hunter"}: "[]",
		{"../key.log", ""}: "[]", {"link.log", ""}: "[]",
	} {
		d, err := readLog(t.Context(), support.Logs{Dir: dir}, model.Query{Name: q[0], Search: q[1]})
		if got := fmt.Sprint(d.Log.Lines); got != want || err != nil {
			t.Errorf("%q: got %s, %v", q, got, err)
		}
	}
}

func TestMeterCountsTrafficBetweenReadings(t *testing.T) {
	var m meter
	for i, c := range []struct {
		traffic map[int64]commands.Traffic
		want    int64 // KiB a second, or -1 for no point
	}{
		{map[int64]commands.Traffic{1: {Written: 9000}, 2: {Written: 900}}, -1},
		{map[int64]commands.Traffic{1: {Written: 9300}, 2: {Written: 900}}, 10},
		{map[int64]commands.Traffic{2: {Written: 930}, 3: {Written: 30}}, 2}, // a pool was deleted, and another one created
	} {
		p, ok := m.next(Reading{Traffic: c.traffic}, time.Unix(int64(30*i), 0))
		if ok != (c.want >= 0) || ok && p.Written != 1024*c.want {
			t.Errorf("reading %d: %+v, %v", i, p, ok)
		}
	}
}
