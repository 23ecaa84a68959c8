package rebalance

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

func TestAWaveIsNotFinishedByStatisticsFromBeforeIt(t *testing.T) {
	f := newFake(t)
	var err error
	if f.frozen, err = f.brief(); err != nil {
		t.Fatal(err)
	}
	osds, _ := osdmap.Parse(f.dump())
	mapper, _ := osdmap.NewMapper(osds, f.crush)
	before, _ := mapper.Map(osdmap.PG{Pool: 1})
	from := before.Up[0]
	f.upmaps["1.0"] = []osdmap.Pair{{From: from, To: from ^ crush.ItemID(1)}} // the other OSD of its host
	w := newWave(f, 0, func(executor.Progress) {}, func() Throttle { return Throttle{} }, time.Now)
	w.Upmaps = []Upmap{{PG: "1.0", To: plainPairs(f.upmaps["1.0"])}}
	if state, err := w.reached(t.Context()); state != executor.Begun || err != nil {
		t.Errorf("with old statistics the wave is %v, %v", state, err)
	}
	f.frozen = nil
	if state, err := w.reached(t.Context()); state != executor.Done || err != nil {
		t.Errorf("with current statistics the wave is %v, %v", state, err)
	}
}
