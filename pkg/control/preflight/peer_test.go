package preflight

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// spaces is a chain of network namespaces, each linked to the next. These tests send packets only to them.
type spaces struct {
	t     *testing.T
	names []string
}

// newSpaces creates one more namespace than there are links. Each link specifies the MTU at both ends. The namespaces in the middle are
// routers.
func newSpaces(t *testing.T, links ...[2]int) spaces {
	t.Helper()
	tier.SystemAsRoot(t)
	s := spaces{t: t}
	for i := range len(links) + 1 {
		name := fmt.Sprintf("hfpre%d-%d", os.Getpid(), i)
		t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", name).Run() })
		s.names = append(s.names, name)
		run(t, "ip netns add "+name)
		s.in(i, "ip link set lo up")
		s.in(i, "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0")
	}
	for i, mtu := range links {
		run(t, fmt.Sprintf("ip link add right netns %s mtu %d type veth peer name left netns %s mtu %d",
			s.names[i], mtu[0], s.names[i+1], mtu[1]))
		for at, name := range map[int]string{i: "right", i + 1: "left"} {
			host := at - i + 1
			s.in(at, fmt.Sprintf("ip address add 10.99.%d.%d/24 dev %s", i, host, name))
			s.in(at, fmt.Sprintf("ip address add fd99:%d::%d/64 dev %s nodad", i, host, name))
			s.in(at, "ip link set "+name+" up")
		}
	}
	for i := range links {
		s.awaitLink(i, "right")
		s.awaitLink(i+1, "left")
	}
	if last := len(links); last > 1 { // two links: one router
		s.in(0, "ip route add default via 10.99.0.2")
		s.in(0, "ip -6 route add default via fd99:0::2")
		s.in(last, "ip route add default via 10.99.1.1")
		s.in(last, "ip -6 route add default via fd99:1::1")
	}
	return s
}

// awaitLink waits until an interface is ready for IPv6. The kernel processes the carrier of a new link in the background, which can take
// seconds on a busy machine, and drops neighbour solicitations until then. The interface is ready once it has a link-local address.
func (s spaces) awaitLink(i int, device string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	err := wait.Until(ctx, 20*time.Millisecond, func() (bool, error) {
		out, err := exec.Command("ip", "-n", s.names[i], "-6", "address", "show", "dev", device, "scope", "link", "-tentative").Output()
		return len(out) > 0, err
	})
	if err != nil {
		s.t.Fatalf("wait for the link-local address of %s: %v", device, err)
	}
}

func (s spaces) in(i int, line string) {
	s.t.Helper()
	run(s.t, "ip netns exec "+s.names[i]+" "+line)
}

func run(t *testing.T, line string) {
	t.Helper()
	words := strings.Fields(line)
	if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

// measure runs the measurement from the first namespace. The thread that enters the namespace exits with the goroutine.
func (s spaces) measure(peer string) route {
	s.t.Helper()
	var r route
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		fd, err := unix.Open("/run/netns/"+s.names[0], unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err == nil {
			defer unix.Close(fd)
			err = unix.Setns(fd, unix.CLONE_NEWNET)
		}
		if err == nil {
			r, err = measure(s.t.Context(), netip.MustParseAddr(peer))
		}
		done <- err
	}()
	if err := <-done; err != nil {
		s.t.Fatalf("%s: %v", peer, err)
	}
	return r
}

func TestFullPacketsReachAPeerOfTheSameMTU(t *testing.T) {
	s := newSpaces(t, [2]int{9000, 9000})
	for _, peer := range []string{"10.99.0.2", "fd99:0::2"} {
		if got := s.measure(peer); got != (route{mtu: 9000, largestPassed: 9000}) {
			t.Errorf("%s: got %+v", peer, got)
		}
	}
	s.in(0, "sysctl -qw net.ipv4.ping_group_range=0") // allows unprivileged ping sockets
	if got := s.measure("10.99.0.2"); got != (route{mtu: 9000, largestPassed: 9000}) {
		t.Errorf("by a ping socket: got %+v", got)
	}
}

func TestAPeerWithASmallerMTUIsFound(t *testing.T) {
	s := newSpaces(t, [2]int{9000, 1500})
	for _, peer := range []string{"10.99.0.2", "fd99:0::2"} {
		if got := s.measure(peer); got != (route{mtu: 9000, largestPassed: 1500}) {
			t.Errorf("%s: got %+v", peer, got)
		}
	}
}

func TestARouterSaysWhatFits(t *testing.T) {
	s := newSpaces(t, [2]int{1500, 1500}, [2]int{1450, 1450})
	for _, peer := range []string{"10.99.1.2", "fd99:1::2"} {
		if got := s.measure(peer); got != (route{mtu: 1500, largestPassed: 1450, tooBigReported: true}) {
			t.Errorf("%s: got %+v", peer, got)
		}
	}
}

func TestASilentPeerIsNoMismatch(t *testing.T) {
	s := newSpaces(t, [2]int{1500, 1500})
	s.in(1, "sysctl -qw net.ipv4.icmp_echo_ignore_all=1")
	if got := s.measure("10.99.0.2"); got != (route{mtu: 1500}) {
		t.Errorf("got %+v", got)
	}
}
