package s3

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"
)

// BenchmarkBucketBackup compares a first backup with `rclone sync` followed by restic. It then changes 1 % of the objects, and reports
// the part of the bytes that the gateway has sent for the next backup. The memory is the supervisor's peak.
func BenchmarkBucketBackup(b *testing.B) {
	for _, c := range []struct{ objects, size int }{{10_000, 32 << 10}, {100_000, 1 << 10}, {16, 64 << 20}} {
		b.Run(fmt.Sprintf("%d objects of %d KiB", c.objects, c.size>>10), func(b *testing.B) {
			bed := newBackupBed(b)
			bed.timeout = time.Hour
			u, dir := bed.newUser(b, "bench"), b.TempDir()
			bed.must(b, "bucket", "create", "bench")
			bed.must(b, "backup", "target", "add", "disk", filepath.Join(dir, "holdfast"))
			runPeer(b, u, "restic", "--repo", filepath.Join(dir, "restic"), "init")
			upload(b, u, c.objects, 1, c.size)
			peer := timed(func() { copyWithRclone(b, u, dir) })
			first := timed(func() { bed.must(b, "backup", "run", "bench") })
			upload(b, u, c.objects, 100, c.size)
			before := sentBytes(b, bed)
			second := timed(func() { bed.must(b, "backup", "run", "bench") })
			b.ReportMetric(100*(sentBytes(b, bed)-before)/float64(c.objects*c.size), "%-read")
			b.ReportMetric(first/peer, "first/rclone+restic")
			b.ReportMetric(first, "first-s")
			b.ReportMetric(second, "second-s")
			b.ReportMetric(peakMemory(b, bed), "MiB")
			if c.objects <= 10_000 {
				b.ReportMetric(timed(func() { bed.must(b, "backup", "restore", "bench", "--as", "copy") }), "restore-s")
			}
		})
	}
}

func timed(work func()) float64 {
	start := time.Now()
	work()
	return time.Since(start).Seconds()
}

func upload(b *testing.B, u user, objects, step, size int) {
	var group errgroup.Group
	group.SetLimit(16)
	c := u.client()
	for i := 0; i < objects; i += step {
		group.Go(func() error {
			key := fmt.Sprintf("%03d/%06d", i%317, i)
			_, err := c.PutObject(b.Context(), &s3.PutObjectInput{Bucket: new("bench"), Key: &key, Body: bytes.NewReader(randomBytes(size))})
			return err
		})
	}
	must(b, group.Wait())
}

func copyWithRclone(b *testing.B, u user, dir string) {
	runPeer(b, u, "rclone", "sync", ":s3,provider=Ceph,env_auth=true,endpoint='"+u.Endpoint+"':bench", filepath.Join(dir, "copy"))
	runPeer(b, u, "restic", "--repo", filepath.Join(dir, "restic"), "backup", filepath.Join(dir, "copy"))
}

func runPeer(b *testing.B, u user, program string, args ...string) {
	cmd := exec.CommandContext(b.Context(), program, args...)
	cmd.Env = append(u.environment(b), "RESTIC_PASSWORD=bench")
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
}

// sentBytes is the gateway's count of the bytes of objects that it has sent.
func sentBytes(b *testing.B, bed *bed) float64 {
	sockets, _ := filepath.Glob(filepath.Join(bed.dir, "*", "*rgw*.asok"))
	if len(sockets) != 1 {
		b.Fatalf("the gateway's socket: %q", sockets)
	}
	out, err := exec.CommandContext(b.Context(), "ceph", "--admin-daemon", sockets[0], "perf", "dump", "rgw").Output()
	must(b, err)
	var counters map[string]struct {
		Sent float64 `json:"get_b"`
	}
	must(b, jsonInto(string(out), &counters))
	return counters["rgw"].Sent
}

func peakMemory(b *testing.B, bed *bed) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", bed.supervisor(b)))
	must(b, err)
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	kib, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	must(b, err)
	return kib / 1024
}
