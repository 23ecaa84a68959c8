// Package start compares the first `holdfast up` with that of a released version, whose manager loads all of Ceph's modules.
package start

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/bench/median"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// settleTime lets the daemons finish their start before their memory is read.
const settleTime = 15 * time.Second

// BenchmarkUp starts both versions alternately, and reports medians.
func BenchmarkUp(b *testing.B) {
	programs := []string{"../../../bin", released.ProgramsOf(b, released.Second)}
	var seconds, mib [2][]float64
	for b.Loop() {
		for side, bin := range programs {
			took, used := measure(b, filepath.Join(bin, "holdfast"))
			seconds[side], mib[side] = append(seconds[side], took.Seconds()), append(mib[side], used)
		}
	}
	for unit, values := range map[string][2][]float64{"s": seconds, "MiB": mib} {
		b.ReportMetric(median.Of(values[0]), unit)
		b.ReportMetric(median.Of(values[1]), unit+"-released")
		b.ReportMetric(median.Of(values[0])/median.Of(values[1]), unit+"-ratio")
	}
}

// measure creates a cluster and removes it. It returns the duration of `up` and the anonymous memory of the cluster's processes.
func measure(b *testing.B, program string) (took time.Duration, mib float64) {
	b.Helper()
	dir := filepath.Join(scratch.Dir(b, "up"), "c")
	run := func(arguments ...string) {
		ctx := context.WithoutCancel(b.Context())
		if _, err := (command.System{}).Run(ctx, command.Cmd{Name: program, Args: append(arguments, "--data-dir", dir)}); err != nil {
			b.Fatal(err)
		}
	}
	defer run("down", "--force", "--wipe", "--yes")
	started := time.Now()
	run("up")
	took = time.Since(started)
	time.Sleep(settleTime)
	if mib = anonymousMiB(dir); mib == 0 {
		b.Fatalf("no process uses %s", dir)
	}
	return took, mib
}

// anonymousMiB sums RssAnon of the processes that have dir in their arguments. It skips those that exit meanwhile.
func anonymousMiB(dir string) (sum float64) {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		line, _ := os.ReadFile(path)
		status, _ := os.ReadFile(filepath.Join(filepath.Dir(path), "status"))
		if _, rest, found := strings.Cut(string(status), "RssAnon:"); found && strings.Contains(string(line), dir) {
			kib, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			sum += kib / 1024
		}
	}
	return sum
}
