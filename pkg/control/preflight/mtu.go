package preflight

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
)

// The overhead of tunnels per packet, in bytes.
const (
	ipipOverhead  = 20
	vxlanOverhead = 50
)

// link is a network interface that is up.
type link struct {
	name     string
	mtu      int
	physical bool // the interface is backed by a device
	tunnel   string
	overhead int
}

// readLinks reads the interfaces in root's /sys, except loopback.
func readLinks(root string) ([]link, error) {
	dir := filepath.Join(root, "sys/class/net")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	var links []link
	for _, entry := range entries {
		read := func(name string) string {
			text, _ := os.ReadFile(filepath.Join(dir, entry.Name(), name)) // an interface may disappear meanwhile
			return strings.TrimSpace(string(text))
		}
		flags, _ := strconv.ParseUint(strings.TrimPrefix(read("flags"), "0x"), 16, 32)
		const up, loopback = 0x1, 0x8 // IFF_UP, IFF_LOOPBACK: netdevice(7)
		mtu, err := strconv.Atoi(read("mtu"))
		if err != nil || flags&up == 0 || flags&loopback != 0 {
			continue
		}
		l := link{name: entry.Name(), mtu: mtu}
		_, err = os.Lstat(filepath.Join(dir, entry.Name(), "device"))
		l.physical = !errors.Is(err, fs.ErrNotExist)
		switch {
		case strings.Contains(read("uevent"), "DEVTYPE=vxlan"):
			l.tunnel, l.overhead = "VXLAN", vxlanOverhead
		case read("type") == "768": // ARPHRD_TUNNEL
			l.tunnel, l.overhead = "IPIP", ipipOverhead
		}
		links = append(links, l)
	}
	return links, nil
}

// judgeLinks reports the interfaces that carry the machine's traffic, and any tunnel whose packets are too large for all of those
// interfaces.
func judgeLinks(links []link) []Finding {
	const check = "mtu"
	carriers := slices.DeleteFunc(slices.Clone(links), func(l link) bool { return !l.physical })
	if len(carriers) == 0 { // a container has only virtual interfaces
		carriers = slices.DeleteFunc(slices.Clone(links), func(l link) bool { return l.tunnel != "" })
	}
	if len(carriers) == 0 {
		return []Finding{{check, Warning, "no network interface is up",
			"configure a network interface: the nodes of a cluster must be able to reach each other"}}
	}
	var names []string
	for _, c := range carriers {
		names = append(names, fmt.Sprintf("%s %d", c.name, c.mtu))
	}
	findings := []Finding{{check, OK, plural.List(names, maxListed), ""}}
	widest := slices.MaxFunc(carriers, func(a, b link) int { return cmp.Compare(a.mtu, b.mtu) })
	for _, l := range links {
		if fits := widest.mtu - l.overhead; l.tunnel != "" && l.mtu > fits {
			findings = append(findings, Finding{check, Warning, fmt.Sprintf("%s tunnel %s has MTU %d, and the underlying interface %s has MTU %d",
				l.tunnel, l.name, l.mtu, widest.name, widest.mtu),
				fmt.Sprintf("set the MTU of the pod network to %d: the tunnel adds %d bytes to each packet", fits, l.overhead)})
		}
	}
	return findings
}
