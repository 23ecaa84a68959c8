package single

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func (s mirrorSite) shell(script string, args ...string) {
	s.t.Helper()
	argv := append([]string{"-o", "pipefail", "-ec", script, "-", filepath.Join(s.dir, "ceph.conf")}, args...)
	if out, err := s.command("bash", argv...).CombinedOutput(); err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
}

func (s mirrorSite) peakMiB() float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.supervisor()))
	found := regexp.MustCompile(`VmHWM:\s+(\d+)`).FindSubmatch(status)
	if found == nil {
		s.t.Fatal("the supervisor's memory is unknown")
	}
	kib, _ := strconv.ParseFloat(string(found[1]), 64)
	return kib / 1024
}

// sendFirstCopy waits for a line of the log. `mirror run` would add a second transfer, and `mirror status` would take the transfer's CPU.
func (s mirrorSite) sendFirstCopy(volume string) {
	s.t.Helper()
	s.must("volume", "protect", volume, "--snapshots", "monthly=1", "--mirror", "office")
	for ; ; time.Sleep(20 * time.Millisecond) {
		log, err := os.ReadFile(filepath.Join(s.dir, "log", "holdfastd.log"))
		if err != nil || strings.Contains(string(log), "mirrored volume has failed") {
			s.t.Fatalf("%v\n%s", err, log)
		}
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "a mirrored volume was sent") && slices.Contains(strings.Fields(line), "name="+volume) {
				return
			}
		}
	}
}

// BenchmarkMirror compares the first copy with `rbd export-diff | rbd import-diff`, in turns. The last volume is four times as large.
func BenchmarkMirror(b *testing.B) {
	from, to := newMirrorSite(b), newMirrorSite(b)
	from.mustConnect(to.invite("--space", "6GiB"))
	var ratios []float64
	for i, size := range []storage.Bytes{256 * storage.MiB, 256 * storage.MiB, 256 * storage.MiB, storage.GiB} {
		name := fmt.Sprint("v", i)
		from.must("volume", "create", name, "--block", "--size", fmt.Sprint(int64(size), "B"))
		image := from.image("volume", name)
		from.shell(`rbd --conf "$1" bench --io-type write --io-size 4M --io-threads 4 --io-total "$3" "$2"`, image, fmt.Sprint(int64(size)))
		to.shell(`rbd --conf "$1" create --size 1M "$2"`, name)
		started := time.Now()
		from.shell(`rbd --conf "$1" export-diff --no-progress "$2" - | rbd --conf "$3" import-diff --no-progress - "$4"`,
			image, filepath.Join(to.dir, "ceph.conf"), name)
		peer := time.Since(started)
		started = time.Now()
		from.sendFirstCopy(name)
		ratios = append(ratios, peer.Seconds()/time.Since(started).Seconds())
		b.Logf("%s: rbd took %s, the ratio is %.2f; the supervisors' peaks are %.0f and %.0f MiB", size, peer, ratios[i], from.peakMiB(),
			to.peakMiB())
	}
	b.ReportMetric(slices.Sorted(slices.Values(ratios[:3]))[1], "first-copy/rbd-256MiB")
	b.ReportMetric(ratios[3], "first-copy/rbd-1GiB")
	from.shell(`rbd --conf "$1" bench --io-type write --io-pattern rand --io-size 16K --io-total 10480K "$2"`, from.image("volume", "v3"))
	var m statusapi.Mirror
	from.decode(&m, "mirror", "run", "v3")
	b.ReportMetric(100*float64(m.LastSent)/float64(storage.GiB), "%sent-after-1%")
}
