package preflight

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Config configures the checks.
type Config struct {
	Root     string // "/", or the mount point of the host's root in a container
	DataDir  string // the data directory of this machine's cluster; need not exist
	Holdfast string // version of this program
	Peers    []netip.Addr
	Disks    *disk.Scanner
	Runner   command.Runner
}

// Run runs all checks, and returns the worst findings first. Unreadable data becomes a finding. Run only returns an error if cfg.Root is
// not a machine's root directory.
func Run(ctx context.Context, cfg Config) ([]Finding, error) {
	running, err := process.List(cfg.Root)
	if err != nil {
		return nil, fmt.Errorf("inspect the machine in %s: %w", cfg.Root, err)
	}
	var findings []Finding
	add := func(f ...Finding) { findings = append(findings, f...) }
	k := findKubelet(running, func(name string) string {
		text, _ := os.ReadFile(filepath.Join(cfg.Root, name)) // if the file is missing, the default directory applies
		return string(text)
	})
	kubernetes := k.pid != 0

	add(cfg.software(ctx, kubernetes)...)
	add(judgeKubelet(k))
	programs, sockets := findRuntime(cfg.Root, running, k.socket)
	add(judgeRuntime(programs, sockets, kubernetes), judgeCgroups(cgroupVersion(cfg.Root), kubernetes))
	add(cfg.hardware(ctx, kubernetes)...)
	add(cfg.network(ctx)...)
	add(judgeDaemons(running, cfg.DataDir)...)
	add(judgeRemains(cfg.Root)...)

	order := []Verdict{Blocker, Warning, Unknown, OK}
	slices.SortStableFunc(findings, func(a, b Finding) int { return slices.Index(order, a.Verdict) - slices.Index(order, b.Verdict) })
	return findings, ctx.Err()
}

// software checks the kernel and the installed packages.
func (cfg Config) software(ctx context.Context, kubernetes bool) []Finding {
	release, err := os.ReadFile(filepath.Join(cfg.Root, "proc/sys/kernel/osrelease"))
	kernel := strings.TrimSpace(string(release))
	findings := []Finding{judgeKernel(kernel), judgeClients(readClients(cfg.Root, kernel))}
	if err != nil {
		findings = []Finding{unreadableFinding("kernel", "its release", err)}
	}
	var programs, libraries *config.Version
	if v, err := config.Installed(ctx, cfg.Runner); err == nil {
		programs = &v
	}
	if v, ok := readLibraryVersion("/"); ok {
		libraries = &v
	}
	return append(findings, judgeVersions(cfg.Holdfast, programs, libraries, kubernetes),
		judgePackages(MissingPackages(Has(cfg.Root), true), kubernetes))
}

// hardware checks the disks, and the resources that OSDs on them need.
func (cfg Config) hardware(ctx context.Context, kubernetes bool) []Finding {
	var findings []Finding
	blank, all := 0, 0
	if inventory, err := cfg.Disks.Scan(ctx); err != nil {
		findings = append(findings, unreadableFinding("disks", "the disks", err))
	} else {
		findings, blank, all = judgeDisks(inventory.Disks, os.Geteuid() == 0)
	}
	if installed, swap, err := sizing.Meminfo(cfg.Root); err != nil {
		findings = append(findings, unreadableFinding("memory", "/proc/meminfo", err))
	} else {
		m := memory{total: installed, swap: swap}
		enough := judgeMemory(m, all)
		if limit, err := sizing.ReadLimit(filepath.Join(cfg.Root, cfg.DataDir)); err != nil {
			enough = unreadableFinding("memory", "the limit", err)
		} else if !kubernetes {
			total, _ := sizing.TotalMemory(cfg.Root) // 0 gives an unknown result
			// The scan omits loop devices and disks that are missing.
			existing := sizing.Read(config.Paths{Dir: filepath.Join(cfg.Root, cfg.DataDir)}).Disks
			enough = judgeSharedMemory(sizing.Memory{Total: total, Limit: limit, OSDs: max(all, len(existing))})
		}
		findings = append(findings, enough, judgeSwap(m, kubernetes))
	}
	used, err := readNumber(cfg.Root, "proc/sys/fs/aio-nr")
	limit, err2 := readNumber(cfg.Root, "proc/sys/fs/aio-max-nr")
	if err != nil || err2 != nil {
		findings = append(findings, Finding{"aio", Unknown, "cannot read the kernel's limit on asynchronous I/O requests", ""})
	} else {
		findings = append(findings, judgeAIO(used, limit, blank))
	}
	if free, err := spaceFor(cfg.Root, cfg.DataDir); err != nil {
		findings = append(findings, unreadableFinding("space", cfg.DataDir, err))
	} else {
		findings = append(findings, judgeSpace(cfg.DataDir, free))
	}
	return findings
}

// network checks ports, interfaces, the clock, and the paths to other machines.
func (cfg Config) network(ctx context.Context) []Finding {
	var findings []Finding
	if c, err := readClock(); err != nil {
		findings = append(findings, unreadableFinding("clock", "its state", err))
	} else {
		findings = append(findings, judgeClock(c))
	}
	if taken, err := listen.Listeners(cfg.Root, neededPort); err != nil {
		findings = append(findings, unreadableFinding("ports", "/proc/net/tcp", err))
	} else {
		findings = append(findings, judgePorts(taken)...)
	}
	if links, err := readLinks(cfg.Root); err != nil {
		findings = append(findings, unreadableFinding("mtu", "/sys/class/net", err))
	} else {
		findings = append(findings, judgeLinks(links)...)
	}
	for _, peer := range cfg.Peers {
		findings = append(findings, CheckPath(ctx, peer))
	}
	return findings
}

// CheckPath checks that packets of full size reach another machine.
func CheckPath(ctx context.Context, peer netip.Addr) Finding {
	r, err := measure(ctx, peer)
	if err != nil {
		return Finding{fmt.Sprintf("mtu to %s", peer), Unknown, err.Error(), ""}
	}
	return judgeRoute(peer, r)
}
