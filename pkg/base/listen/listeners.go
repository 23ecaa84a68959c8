package listen

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// Listener is a listening TCP port and its process.
type Listener struct {
	Port int
	// PID is 0 if the process is not visible: when not running as root, for a process in another PID namespace, or for a socket that the
	// kernel owns.
	PID  int
	Name string // the name of the process
}

// String returns the name of the process, or "" if the process is not visible.
func (l Listener) String() string {
	if l.PID == 0 {
		return ""
	}
	return fmt.Sprintf("%s (pid %d)", l.Name, l.PID)
}

// Listeners returns the listeners in this network namespace on the ports for which wanted returns true. The root parameter is the machine's
// root directory.
func Listeners(root string, wanted func(port int) bool) ([]Listener, error) {
	sockets, err := tcpSockets(root)
	if err != nil {
		return nil, fmt.Errorf("list the listening sockets: %w", err)
	}
	ports := map[string]int{} // keyed by socket inode
	for _, s := range sockets {
		if s.St == tcpListen && wanted(int(s.LocalPort)) {
			ports[strconv.FormatUint(s.Inode, 10)] = int(s.LocalPort)
		}
	}
	if len(ports) == 0 {
		return nil, nil
	}
	return socketOwners(root, ports), nil
}

// The states of a socket, from the kernel's tcp_states.h.
const tcpEstablished, tcpListen = 1, 10

// tcpSockets returns the TCP sockets of this network namespace.
func tcpSockets(root string) (sockets procfs.NetTCP, err error) {
	system, err := procfs.NewFS(filepath.Join(root, "proc"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, read := range []func() (procfs.NetTCP, error){system.NetTCP, system.NetTCP6} { //nolint:staticcheck // netlink knows no root
		table, err := read()
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // IPv6 may be disabled
			return nil, err
		}
		sockets = append(sockets, table...)
	}
	return sockets, nil
}

// HasConnection reports whether a process in this network namespace has an established TCP connection to one of the ports.
func HasConnection(pid int, ports []int) (bool, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return false, err
	}
	files, err := p.FileDescriptorTargets()
	if err != nil {
		return false, err
	}
	sockets, err := tcpSockets("/")
	for _, s := range sockets {
		if s.St == tcpEstablished && slices.Contains(ports, int(s.RemPort)) && slices.Contains(files, fmt.Sprintf("socket:[%d]", s.Inode)) {
			return true, nil
		}
	}
	return false, err
}

// socketOwners finds the processes that have the sockets open, one for each port.
func socketOwners(root string, ports map[string]int) []Listener {
	found := map[int]Listener{}
	for _, port := range ports {
		found[port] = Listener{Port: port}
	}
	links, _ := filepath.Glob(filepath.Join(root, "proc/[0-9]*/fd/*"))
	for _, link := range links {
		target, err := os.Readlink(link)
		if err != nil {
			continue
		}
		port, ok := ports[strings.TrimSuffix(strings.TrimPrefix(target, "socket:["), "]")]
		if !ok || found[port].PID != 0 {
			continue
		}
		process := filepath.Dir(filepath.Dir(link))
		pid, _ := strconv.Atoi(filepath.Base(process))
		name, _ := os.ReadFile(filepath.Join(process, "comm"))
		found[port] = Listener{Port: port, PID: pid, Name: strings.TrimSpace(string(name))}
	}
	list := make([]Listener, 0, len(found))
	for _, l := range found {
		list = append(list, l)
	}
	slices.SortFunc(list, func(a, b Listener) int { return a.Port - b.Port })
	return list
}
