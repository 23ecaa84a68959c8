package preflight

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// linux holds a Linux kernel version.
type linux struct{ major, minor int }

func (l linux) before(major, minor int) bool {
	return l.major < major || l.major == major && l.minor < minor
}

// judgeKernel evaluates the kernel version, given the text of /proc/sys/kernel/osrelease, such as "6.1.0-18-amd64".
func judgeKernel(release string) Finding {
	const check = "kernel"
	found := "Linux " + release
	var l linux
	if _, err := fmt.Sscanf(release, "%d.%d", &l.major, &l.minor); err != nil {
		return Finding{check, Unknown, found, "Holdfast needs Linux 5.6 or newer"}
	}
	switch {
	// Linux 5.6 added openat2, which pkg/base/process uses to distinguish the cluster's daemons from a container's.
	case l.before(5, 6):
		return Finding{check, Blocker, found, "install Linux 5.6 or newer: Holdfast cannot find its daemons on older kernels"}
	case l.before(5, 11):
		return Finding{
			check, Warning, found,
			"install Linux 5.11 or newer: this kernel has no encrypted connections (msgr2), so slower clients in user space replace its own",
		}
	case l.before(7, 0):
		found += ", which can only mount volumes with Ceph keys of the older type aes"
	}
	return Finding{check, OK, found, ""}
}

// clients lists the ways in which this machine can mount volumes.
type clients struct {
	rbd, ceph  bool // whether each kernel module is loaded or loadable
	fuse, loop bool
}

func readClients(root, release string) clients {
	var modules strings.Builder
	for _, list := range [...]string{"modules.dep", "modules.builtin"} {
		text, _ := os.ReadFile(filepath.Join(root, "lib/modules", release, list))
		modules.Write(text)
	}
	has := func(module string, signs ...string) bool {
		for _, sign := range signs {
			if _, err := os.Stat(filepath.Join(root, sign)); err == nil {
				return true
			}
		}
		return strings.Contains(modules.String(), "/"+module+".ko")
	}
	return clients{
		rbd: has("rbd", "sys/bus/rbd"), ceph: has("ceph", "sys/module/ceph"),
		fuse: has("fuse", "dev/fuse"), loop: has("loop", "dev/loop-control"),
	}
}

func judgeClients(c clients) Finding {
	const check = "volumes"
	var missing []string
	for _, m := range []struct {
		has  bool
		name string
	}{{c.rbd, "rbd"}, {c.ceph, "ceph"}} {
		if !m.has {
			missing = append(missing, m.name)
		}
	}
	reason := "the kernel has no " + strings.Join(missing, " and no ")
	switch {
	case len(missing) == 0:
		return Finding{check, OK, "mounted with the rbd and ceph kernel modules", ""}
	case c.fuse && (c.loop || c.rbd):
		return Finding{check, OK, "mounted with FUSE, which is slower: " + reason, ""}
	}
	return Finding{
		check, Warning, reason + ", and /dev/fuse or loop devices are missing",
		"install a kernel with these features, or do not mount volumes on this machine",
	}
}
