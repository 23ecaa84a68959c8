// Command images times virtual disk conversions as whole processes. It alternates between holdfast, qemu-img and `cp --sparse=always` on
// the same data, and includes the final sync in each time. It prints medians, their ratios, and holdfast's peak resident set size.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdisktest"
	"github.com/holdfast-storage/holdfast/tests/bench/median"
)

const mib = 1 << 20

type bench struct {
	holdfast, folder string
	rounds           int
	size             int64
	only             string
}

func main() {
	b := bench{}
	flag.StringVar(&b.holdfast, "holdfast", "bin/holdfast", "the program")
	flag.StringVar(&b.folder, "dir", "", "a folder for the images (default: a new one in /var/tmp)")
	flag.IntVar(&b.rounds, "rounds", 5, "how often each is timed")
	flag.Int64Var(&b.size, "mib", 2048, "size of the disk; two thirds of it are data")
	flag.StringVar(&b.only, "only", "", "time only the conversions whose names contain this")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := b.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// race is one benchmark case: a conversion and the commands that it is compared with. IN and OUT are placeholders for the files.
type race struct {
	name   string
	source string // qemu-img options that create the source from the raw disk
	out    string
	ours   []string
	qemu   []string
	like   string // the file that cp copies: the source, unless that is compressed
}

var races = []race{
	{"monolithicSparse -> VDI", "vmdk", "vdi", []string{}, []string{"-O", "vdi"}, ""},
	{"streamOptimized -> VDI", "vmdk,subformat=streamOptimized", "vdi", []string{}, []string{"-O", "vdi", "-W", "-m", "16"}, "raw"},
	{"flat -> VDI", "vmdk,subformat=monolithicFlat", "vdi", []string{}, []string{"-O", "vdi"}, "raw"},
	{"raw -> streamOptimized", "raw", "vmdk", []string{"--subformat", "streamOptimized"},
		[]string{"-O", "vmdk", "-o", "subformat=streamOptimized"}, ""},
	{"raw -> raw", "raw", "img", []string{}, []string{"-O", "raw"}, ""},
	{"raw -> qcow2", "raw", "qcow2", []string{}, []string{"-O", "qcow2"}, ""},
	{"raw -> monolithicFlat", "raw", "vmdk", []string{"--subformat", "monolithicFlat"},
		[]string{"-O", "vmdk", "-o", "subformat=monolithicFlat"}, ""},
	toRaw("VDI", "vdi"),
	toRaw("qcow2", "qcow2"),
	toRaw("qcow2, preallocated", "qcow2,preallocation=metadata"),
	toRaw("qcow2, subclusters", "qcow2,extended_l2=on"),
	toRaw("qcow2, backing file", overlay),
	toRaw("qcow2, zlib", "qcow2,compression_type=zlib"),
	toRaw("qcow2, zlib, 4 KiB clusters", "qcow2,compression_type=zlib,cluster_size=4k"),
	toRaw("qcow2, zlib, 2 MiB clusters", "qcow2,compression_type=zlib,cluster_size=2M"),
	toRaw("qcow2, zstd", "qcow2,compression_type=zstd"),
	toRaw("VHD, dynamic", "vpc,force_size=on"),
	toRaw("VHD, fixed", "vpc,force_size=on,subformat=fixed"),
	toRaw("VHDX", "vhdx"),
	toRaw("seSparse", seSparse),
}

// The sources that `qemu-img convert` does not create.
const (
	overlay  = "qcow2,backing_file=raw.img,backing_fmt=raw"
	seSparse = "vmdk,seSparse"
)

func toRaw(name, source string) race {
	format, _, _ := strings.Cut(source, ",")
	return race{name + " -> raw", source, "img", []string{}, []string{"-f", format, "-O", "raw"}, "raw"}
}

// makeSource converts the raw disk as race.source describes it, and returns the file's path.
func (b *bench) makeSource(ctx context.Context, kind, raw string) (string, error) {
	format, options, _ := strings.Cut(kind, ",")
	source := filepath.Join(b.folder, "source."+format)
	argv := []string{"qemu-img", "convert", "-f", "raw", "-O", format, raw, source}
	switch {
	case format == "raw":
		return raw, nil
	case kind == seSparse:
		return source, makeSESparse(raw, source)
	case kind == overlay:
		argv = []string{"qemu-img", "create", "-f", format, source}
	case strings.Contains(options, "compression_type"):
		argv = append(argv, "-c")
	}
	if options != "" {
		argv = append(argv, "-o", options)
	}
	_, _, err := timed(ctx, argv, "")
	return source, err
}

// makeSESparse writes the raw disk as an seSparse extent with its descriptor. It needs memory for the whole disk.
func makeSESparse(raw, descriptor string) error {
	data, err := os.ReadFile(raw)
	if err != nil {
		return err
	}
	grains := map[int64][]byte{}
	for at := 0; at < len(data); at += 4096 {
		if grain := data[at : at+4096]; !content.IsZero(grain) {
			grains[int64(at/4096)] = grain
		}
	}
	if err := os.WriteFile(descriptor+".extent", vdisktest.SESparse(int64(len(data)), grains, 0), 0o600); err != nil {
		return err
	}
	return os.WriteFile(descriptor, fmt.Appendf(nil, "# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\ncreateType=\"seSparse\"\n"+
		"RW %d SESPARSE %q\n", len(data)/512, filepath.Base(descriptor)+".extent"), 0o600)
}

func (b *bench) run(ctx context.Context) (err error) {
	if b.folder == "" {
		if b.folder, err = os.MkdirTemp("/var/tmp", "hfbench"); err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(b.folder) }()
	}
	raw := filepath.Join(b.folder, "raw.img")
	if err := b.makeDisk(raw); err != nil {
		return err
	}
	fmt.Printf("%-36s %9s %9s %9s %12s %12s %18s %8s\n",
		"conversion", "cp", "qemu-img", "holdfast", "holdfast/cp", "qemu-img/cp", "holdfast/qemu-img", "RSS")
	for _, r := range races {
		if !strings.Contains(r.name, b.only) {
			continue
		}
		if err := b.race(ctx, r, raw); err != nil {
			return err
		}
	}
	return b.growRoots(ctx)
}

// makeDisk writes a disk of alternating data and holes. The data compresses to about half its size.
func (b *bench) makeDisk(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(1, 1))
	data := make([]byte, mib)
	for at := int64(0); at < b.size; at++ {
		if at%48 >= 32 {
			continue
		}
		for n := 0; n < len(data); n += 8 {
			value := random.Uint64()
			if n%16 == 0 {
				value = uint64(n / 64)
			}
			for k := range 8 {
				data[n+k] = byte(value >> (8 * k))
			}
		}
		if _, err := file.WriteAt(data, at*mib); err != nil {
			return err
		}
	}
	if err := file.Truncate(b.size * mib); err != nil {
		return err
	}
	return file.Close()
}

func (b *bench) race(ctx context.Context, r race, raw string) error {
	source, err := b.makeSource(ctx, r.source, raw)
	if err != nil {
		return err
	}
	debug.FreeOSMemory() // a child's peak RSS starts at this process's, which "5" resets: see proc_pid_clear_refs(5)
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		return err
	}
	copied := source
	if r.like == "raw" {
		copied = raw
	}
	out := filepath.Join(b.folder, "out."+r.out)
	times := map[string][]time.Duration{}
	var resident int64
	for range b.rounds {
		for name, argv := range map[string][]string{
			"cp":       {"cp", "--sparse=always", copied, out},
			"qemu":     append(append([]string{"qemu-img", "convert"}, r.qemu...), source, out),
			"holdfast": append([]string{b.holdfast, "image", "convert", source, out}, r.ours...),
		} {
			took, rss, err := timed(ctx, argv, out)
			if err != nil {
				return err
			}
			times[name] = append(times[name], took)
			if name == "holdfast" {
				resident = max(resident, rss)
			}
			if err := b.remove("out*"); err != nil {
				return err
			}
		}
	}
	cp, qemu, ours := median.Of(times["cp"]).Seconds(), median.Of(times["qemu"]).Seconds(), median.Of(times["holdfast"]).Seconds()
	fmt.Printf("%-36s %7.2f s %7.2f s %7.2f s %12.2f %12.2f %18.2f %4d MiB\n",
		r.name, cp, qemu, ours, ours/cp, qemu/cp, ours/qemu, resident>>10)
	return b.remove("source*")
}

func (b *bench) remove(pattern string) error {
	left, err := filepath.Glob(filepath.Join(b.folder, pattern))
	if err != nil {
		return err
	}
	for _, path := range left {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// timed runs a program and syncs its output file; rss is in KiB.
func timed(ctx context.Context, argv []string, out string) (took time.Duration, rss int64, err error) {
	unix.Sync() // do not charge this program for the previous one's dirty pages
	start := time.Now()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	if text, err := cmd.CombinedOutput(); err != nil {
		return 0, 0, fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, text)
	}
	var written []string
	if out != "" {
		written, _ = filepath.Glob(strings.TrimSuffix(out, filepath.Ext(out)) + "*") // a flat VMDK has two files
	}
	for _, path := range written {
		if err := syncFile(path); err != nil {
			return 0, 0, err
		}
	}
	took = time.Since(start)
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		rss = usage.Maxrss
	}
	return took, rss, nil
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	return file.Close()
}
