// Command bench measures the overhead of the CSI services over the bare library. It measures the rates of creating, expanding,
// snapshotting, restoring and deleting volumes, both through CSI and directly through go-ceph and the manager. It also compares the S3
// gateway with librados. The two sides of each comparison are interleaved in one run. It prints medians and ratios, and applies no
// thresholds.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
)

func main() {
	dir := flag.String("data-dir", "", "data directory of a running cluster")
	rounds := flag.Int("rounds", 5, "interleaved rounds")
	volumes := flag.Int("volumes", 48, "volumes a round and side")
	parts := flag.String("parts", "rbd,cephfs,clones,node,data,direct,objects,backup",
		"what to measure; growth, large-clones and backup-memory run only if named")
	sizes := flag.String("growth", "300,3000,10000", "numbers of volumes for the part growth")
	program := flag.String("holdfast", "bin/holdfast", "the program that the parts growth and backup run")
	only := flag.Int("in-flight", 0, "calls in flight for the parts rbd and cephfs; 0 measures 1, 4 and 16")
	without := flag.String("without", "", "leave out the calls whose names contain this, such as the slow \"restore\"")
	flag.Parse()
	chosen := options{*program, *sizes, *without, []int{1, 4, 16}}
	if *only > 0 {
		chosen.inFlight = []int{*only}
	}
	if err := run(context.Background(), *dir, *rounds, *volumes, strings.Split(*parts, ","), chosen); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// options holds the flags that concern single parts.
type options struct {
	program, sizes, without string
	inFlight                []int
}

// bench is the state that the sides share.
type bench struct {
	client  *csiclient.Client
	cluster ceph.Cluster
	library *library
	rounds  int
	volumes int
	dir     string
	scratch string // for mounts
	runner  command.Runner
	plan    options
}

func run(ctx context.Context, dir string, rounds, volumes int, parts []string, plan options) error {
	client, err := csiclient.Open(dir)
	if err != nil {
		return err
	}
	defer client.Close()
	clusters, err := clustermap.Open(filepath.Join(dir, "csi", "config.json"), filepath.Join(dir, "csi", "credentials"))
	if err != nil {
		return err
	}
	list, err := clusters.Clusters()
	if err != nil {
		return err
	}
	credentials, err := clusters.Credentials(list[0].ID)
	if err != nil {
		return err
	}
	dialer := native.NewDialer()
	defer dialer.Close()
	cluster, err := dialer.Dial(ctx, list[0].Endpoint(), credentials)
	if err != nil {
		return err
	}
	library, err := openLibrary(list[0].Endpoint(), credentials)
	if err != nil {
		return err
	}
	defer library.close()
	scratch, err := os.MkdirTemp("", "holdfast-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	b := bench{client, cluster, library, rounds, volumes, dir, scratch, command.System{}, plan}
	fmt.Printf("volumes a second and CPU time a volume, medians of %d interleaved rounds of %d; resident memory before: %s\n",
		rounds, volumes, memory(dir))
	fmt.Printf("%-8s %-16s %9s %12s %12s %7s %12s %12s %7s\n",
		"part", "call", "in flight", "Holdfast", "bare", "ratio", "its CPU", "bare CPU", "ratio")
	for _, part := range parts {
		if err := b.part(ctx, part); err != nil {
			return err
		}
	}
	fmt.Println("resident memory of holdfastd csi afterwards:", memory(dir))
	return nil
}

// part measures one of the parts that -parts names.
func (b *bench) part(ctx context.Context, name string) error {
	switch name {
	case "rbd":
		return b.compareAll(ctx, name, b.plan.inFlight, func() side { return b.csi(storage.RBD) }, b.library.side)
	case "cephfs":
		return b.compareAll(ctx, name, b.plan.inFlight, func() side { return b.csi(storage.CephFS) }, b.subvolumes)
	case "clones":
		return b.clones(ctx, cloneCase{0, 0, 1}, cloneCase{10000, 8 * storage.KiB, 1}, cloneCase{4, 256 * storage.MiB, 1},
			cloneCase{10000, 8 * storage.KiB, 4})
	case "large-clones":
		return b.clones(ctx, cloneCase{100000, 8 * storage.KiB, 1})
	case "node":
		return b.compareAll(ctx, name, []int{1, 4}, b.nodeSide, b.handSide)
	case "data":
		return b.data(ctx)
	case "direct":
		return b.direct(ctx)
	case "growth":
		return b.growth(ctx)
	case "backup":
		return b.backup(ctx)
	case "backup-memory":
		return b.backupMemory(ctx)
	case "objects":
		return b.objects(ctx)
	}
	return fmt.Errorf("part %q is unknown: rbd, cephfs, clones, large-clones, node, data, direct, objects, backup, backup-memory, "+
		"growth", name)
}

func (b *bench) compareAll(ctx context.Context, part string, inFlight []int, through, bare func() side) error {
	for _, n := range inFlight {
		if err := b.compare(ctx, part, n, through(), bare()); err != nil {
			return err
		}
	}
	return nil
}

// memory returns the resident memory of the directory's CSI process.
func memory(dir string) string { return processStatus(dir, "VmRSS:") }

func processStatus(dir, field string) string {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		line, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(line), "holdfastd\x00") || !strings.Contains(string(line), dir+"/csi/rbd.sock") {
			continue
		}
		status, err := os.ReadFile(filepath.Join(filepath.Dir(path), "status"))
		if err != nil {
			return err.Error()
		}
		for line := range strings.Lines(string(status)) {
			if rest, ok := strings.CutPrefix(line, field); ok {
				return strings.TrimSpace(rest)
			}
		}
	}
	return "unknown"
}
