// Package settings compares the data path under Holdfast's settings with that under Ceph's defaults. Two clusters, each with one OSD on a
// loop disk, take turns.
package settings

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/bench/median"
	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

const (
	directories, filesInOne = 20, 5000
	writers                 = 4
)

// withoutSettings stands in for a daemon in PATH. Holdfast passes its settings in CEPH_ARGS.
const withoutSettings = "#!/bin/sh\nunset CEPH_ARGS\nPATH=${PATH#*:}\nexec \"${0##*/}\" \"$@\"\n"

type cluster struct {
	b   *testing.B
	dir string
}

func (c cluster) holdfast(env []string, args ...string) string {
	c.b.Helper()
	cmd := command.Cmd{Name: "../../../bin/holdfast", Args: append([]string{"--data-dir", c.dir}, args...), Env: env}
	result, err := command.System{}.Run(context.WithoutCancel(c.b.Context()), cmd)
	if err != nil {
		c.b.Fatal(err)
	}
	return string(result.Stdout)
}

func (c cluster) run(args ...string) string { c.b.Helper(); return c.holdfast(nil, args...) }

func (c cluster) files() string { return filepath.Join(filepath.Dir(c.dir), "files") }

func start(b *testing.B, hasCephsDefaults bool) cluster {
	b.Helper()
	base := scratch.Dir(b, "settings")
	b.Cleanup(func() { _ = os.Remove(base) })
	c, programs := cluster{b, filepath.Join(base, "c")}, b.TempDir()
	for _, name := range []string{"ceph-osd", "ceph-mds"} {
		if !hasCephsDefaults {
			break
		}
		if err := os.WriteFile(filepath.Join(programs, name), []byte(withoutSettings), 0o700); err != nil {
			b.Fatal(err)
		}
	}
	disk, _ := loop.Disk(b, 64<<30)
	b.Cleanup(func() { c.run("down", "--force", "--wipe", "--yes"); _ = os.Remove(c.files()) })
	c.holdfast([]string{"PATH=" + programs + ":" + os.Getenv("PATH")}, "up", "--disk", disk)
	for daemon, option := range map[string]string{"osd.0": "osd_mon_report_interval", "mds.a": "mds_tick_interval"} {
		value := c.run("ceph", "--", "--admin-daemon", filepath.Join(c.dir, "run", daemon+".asok"), "config", "get", option)
		if strings.Contains(value, `"5`) != hasCephsDefaults {
			b.Fatalf("%s has the settings of the other side: %s", daemon, value)
		}
	}
	return c
}

// compare measures a rate on both clusters in each round, and reports medians. The side that goes first alternates.
func compare(b *testing.B, sides [2]cluster, name string, rounds int, rate func(c cluster, round int) float64) {
	b.Helper()
	var rates [2][]float64
	var ratios []float64
	for round := range rounds {
		for _, side := range []int{round % 2, 1 - round%2} {
			rates[side] = append(rates[side], rate(sides[side], round))
		}
		ratios = append(ratios, rates[0][round]/rates[1][round])
	}
	b.ReportMetric(median.Of(ratios), name+"-ratio")
	b.Logf("%s: %.0f a second, %.0f with Ceph's defaults; ratio %.2f (%.2f to %.2f)",
		name, median.Of(rates[0]), median.Of(rates[1]), median.Of(ratios), slices.Min(ratios), slices.Max(ratios))
}

var rbdResult = regexp.MustCompile(`elapsed:.* ops/sec: +([\d.]+)`)

// BenchmarkBlocks runs `rbd bench` with 16 requests in flight on an image of 1 GiB, which the first workload fills.
func BenchmarkBlocks(b *testing.B) {
	compareBlocks(b, [2]cluster{start(b, false), start(b, true)}, 21)
}

// BenchmarkEncryption is BenchmarkBlocks with and without Ceph's secure mode, on three OSDs in files that store three copies.
func BenchmarkEncryption(b *testing.B) {
	var sides [2]cluster
	for i, mode := range []string{"secure", "crc"} {
		base := scratch.Dir(b, "secure")
		c := cluster{b, filepath.Join(base, "c")}
		b.Cleanup(func() { c.run("down", "--force", "--wipe", "--yes"); _ = os.Remove(base) })
		c.run("up", "--osds", "3")
		for _, option := range []string{"ms_cluster_mode", "ms_service_mode"} { // the options of `holdfast network encrypt` for the OSDs
			c.run("ceph", "--", "config", "set", "osd", option, mode)
		}
		c.run("down")
		c.run("up")
		if has := c.run("ceph", "--", "daemon", "osd.0", "config", "get", "ms_cluster_mode"); !strings.Contains(has, `"`+mode+`"`) {
			b.Fatalf("osd.0 has %s", has)
		}
		sides[i] = c
	}
	compareBlocks(b, sides, 5)
}

func compareBlocks(b *testing.B, sides [2]cluster, randomReadRounds int) {
	b.Helper()
	for _, c := range sides {
		c.run("rbd", "--", "create", "--size", "1G", "rbd/bench")
	}
	for _, w := range []struct {
		pattern, kind, size, total string
		rounds                     int
	}{
		{"seq", "write", "4M", "1G", 5}, {"seq", "read", "4M", "1G", 5}, {"rand", "write", "4K", "32M", 5},
		{"rand", "read", "4K", "48M", randomReadRounds}, // single rounds differ by a third
	} {
		compare(b, sides, w.pattern+"-"+w.kind, w.rounds, func(c cluster, _ int) float64 {
			out := c.run("rbd", "--", "bench", "rbd/bench", "--rbd-cache=false",
				"--io-pattern", w.pattern, "--io-type", w.kind, "--io-size", w.size, "--io-total", w.total)
			found := rbdResult.FindStringSubmatch(out)
			if found == nil {
				b.Fatalf("no result in %q", out)
			}
			rate, _ := strconv.ParseFloat(found[1], 64) // the pattern has matched a number
			return rate
		})
	}
}

// BenchmarkFiles creates 100,000 empty files, and lists them with their attributes after a new mount.
func BenchmarkFiles(b *testing.B) {
	sides := [2]cluster{start(b, false), start(b, true)}
	for _, c := range sides {
		c.run("volume", "create", "files", "--type", "cephfs", "--size", "1GiB")
		c.run("volume", "mount", "files", c.files())
	}
	timed := func(work func(dir string) error) func(cluster, int) float64 {
		return func(c cluster, round int) float64 {
			started := time.Now()
			if err := work(filepath.Join(c.files(), strconv.Itoa(round))); err != nil {
				b.Fatal(err)
			}
			return filesInOne / time.Since(started).Seconds()
		}
	}
	compare(b, sides, "create", directories, timed(createFiles))
	for _, c := range sides {
		c.run("volume", "unmount", "files")
		c.run("volume", "mount", "files", c.files())
	}
	compare(b, sides, "list", directories, timed(listFiles))
}

func createFiles(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	var group sync.WaitGroup
	errs := make([]error, writers)
	for w := range writers {
		group.Go(func() {
			for i := w; i < filesInOne && errs[w] == nil; i += writers {
				errs[w] = os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), nil, 0o600)
			}
		})
	}
	group.Wait()
	return cmp.Or(errs...)
}

func listFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	if err == nil && len(entries) != filesInOne {
		return fmt.Errorf("%s has %d of %d files", dir, len(entries), filesInOne)
	}
	for i := 0; err == nil && i < len(entries); i++ {
		_, err = entries[i].Info()
	}
	return err
}
