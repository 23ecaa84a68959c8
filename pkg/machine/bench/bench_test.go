package bench

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

func TestTheVolumeTakesATenthOfTheFreeSpaceAndAFullClusterIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*statusapi.Status)
		want   storage.Bytes
	}{
		"half full":        {func(*statusapi.Status) {}, 4 * storage.GiB},
		"large":            {func(s *statusapi.Status) { s.Pools[0].MaxAvail = 1 << 44 }, maxVolume},
		"in a sparse file": {func(s *statusapi.Status) { s.OSDs.List[0].Store, s.Capacity.HostFree = "bench.go", 30<<30 }, storage.GiB},
		"one full OSD":     {func(s *statusapi.Status) { s.OSDs.List[0].Used = 81 }, 0},
		"little space":     {func(s *statusapi.Status) { s.Pools[0].MaxAvail = 600 << 20 }, 0},
		"no pools":         {func(s *statusapi.Status) { s.Pools = nil }, 0},
		"a warning":        {func(s *statusapi.Status) { s.Checks = []health.Check{{Code: string(codes.PoolNearFull)}} }, 0},
		"an error":         {func(s *statusapi.Status) { s.Checks = []health.Check{{Severity: health.Err}} }, 0},
	} {
		st := &statusapi.Status{
			State: statusapi.StateUp, Pools: []statusapi.Pool{{MaxAvail: 40 << 30, Applications: []string{"rbd"}}},
			OSDs: statusapi.OSDs{List: []statusapi.OSD{{In: true, Used: 50, Size: 100}}},
		}
		c.change(st)
		if got, err := VolumeSize(st); got != c.want || errors.Is(err, fault.Precondition) != (c.want == 0) {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestOnlyAnOSDThatIsMuchSlowerThanItsClassIsNamed(t *testing.T) {
	const ms = time.Millisecond
	tree := commands.Tree{Nodes: []commands.TreeNode{{ID: -1, Name: "m1", Children: []int{0, 1, 2, 3, 4, 5, 6}}}}
	for id, class := range []string{"ssd", "ssd", "ssd", "ssd", "hdd", "hdd", "nvme"} {
		tree.Nodes = append(tree.Nodes, commands.TreeNode{ID: id, Status: "up", Weight: 1, Class: class})
	}
	samples := map[int][]time.Duration{
		0: {0}, 1: {ms, 900 * ms, ms}, 2: {5 * ms}, 3: {40 * ms}, 4: {30 * ms}, 5: {80 * ms}, 6: {500 * ms},
	}
	slow := slices.DeleteFunc(compareOSDs(tree, samples), func(o OSDLatency) bool { return !o.IsSlow })
	if len(slow) != 1 || slow[0].ID != 3 || slow[0].Host != "m1" || *slow[0].Others != ms.Seconds() {
		t.Errorf("slow: %+v", slow)
	}
	if why := whyUnknown(compareOSDs(tree, samples)); why != "" {
		t.Errorf("the result is unknown: %s", why)
	}
	for _, silent := range []map[int][]time.Duration{{0: {0}, 1: {0}, 4: {ms}}, {0: {ms}, 4: {ms}}} {
		if whyUnknown(compareOSDs(tree, silent)) == "" {
			t.Errorf("the latencies %v count as evidence", silent)
		}
	}
}

type silentCeph struct{ commands.Conn }

func (silentCeph) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	return nil, fault.Unavailable
}
func (silentCeph) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return nil, fault.Unavailable
}

func TestTheTestsUseOnlyWrittenDataAndReportUnknownOSDs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "device")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	b := Benchmark{Ceph: silentCeph{}, Progress: func(supervisorapi.Event) {}}
	r, err := b.runTests(t.Context(), &device{file: file, size: int64(maxVolume)}) // a read beyond the written data would fail
	data, _ := os.ReadFile(path)
	if err != nil || len(r.Tests) != len(workloads()) || r.Written != 4*largeBlock || len(data) != int(r.Written) || r.OSDsUnknown == "" {
		t.Fatalf("%+v, %v; the file has %d bytes", r, err, len(data))
	}
	if bytes.Contains(data, make([]byte, 16)) {
		t.Error("the data has holes")
	}
	file.Close()
	if _, err := b.runTests(t.Context(), &device{file: file, size: int64(maxVolume)}); !errors.Is(err, os.ErrClosed) {
		t.Errorf("a failed write gives %v", err)
	}
}
