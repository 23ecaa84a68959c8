package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// PortsPerOSD is the maximum number of ports that one OSD binds: a v1 and a v2 port for each of four messengers.
const PortsPerOSD = 8

// The port range of Ceph's daemons other than monitors (ms_bind_port_min, ms_bind_port_max). Each daemon takes the first free ports.
const (
	firstDaemonPort = 6800
	lastDaemonPort  = 7568
)

// service is a service that needs a fixed port.
type service struct {
	port    int
	name    string
	program string // the program that is allowed to use the port
	advice  string // the advice if another program uses the port
}

var services = [...]service{
	{config.MonPortV2, "monitor", "ceph-mon",
		"free the port if a monitor should use this machine's address; `holdfast up` and pods use other ports"},
	{config.MonPortV1, "monitor", "ceph-mon",
		"free the port if a monitor should use this machine's address; `holdfast up` and pods use other ports"},
	{7480, "coordinator", "holdfastd", "free the port, or specify another port in `holdfast coordinator init --member`"},
	{9284, "agent", "holdfastd", "free the port, or start the agent with another --metrics-listen"},
	{9285, "coordinator's metrics", "holdfastd", "free the port, or start the coordinator with another --metrics-listen"},
	{9287, "CSI node service's metrics", "holdfastd", "free the port, or change it in deploy/csi/node.yaml and in the Prometheus monitor"},
	{9809, "CSI node service", "holdfastd", "free the port, or change it in deploy/csi/node.yaml"},
}

// neededPort reports whether a daemon may need the port.
func neededPort(port int) bool {
	return port >= firstDaemonPort && port <= lastDaemonPort || slices.ContainsFunc(services[:], func(s service) bool {
		return s.port == port
	})
}

// judgePorts evaluates the listeners on the needed ports.
func judgePorts(taken []listen.Listener) []Finding {
	var findings []Finding
	var others []string
	inRange := 0
	for _, l := range taken {
		if l.Port >= firstDaemonPort && l.Port <= lastDaemonPort {
			inRange++
			if name := cmp.Or(l.String(), "somebody"); !slices.Contains(others, name) {
				others = append(others, name)
			}
		}
		for _, s := range services {
			if s.port == l.Port {
				findings = append(findings, s.judge(l))
			}
		}
	}
	if len(taken) == 0 {
		return []Finding{{"ports", OK, fmt.Sprintf("all free: %s", neededPorts()), ""}}
	}
	if inRange == 0 {
		return findings
	}
	space := (lastDaemonPort - firstDaemonPort + 1 - inRange) / PortsPerOSD
	f := Finding{
		fmt.Sprintf("ports %d-%d", firstDaemonPort, lastDaemonPort), OK, fmt.Sprintf("%d in use by %s; enough free ports for %d more OSDs",
			inRange, plural.List(others, maxListed), space), "",
	}
	if space == 0 {
		f.Verdict, f.Do = Warning, "free some ports: each OSD needs "+fmt.Sprint(PortsPerOSD)
	}
	return append(findings, f)
}

func (s service) judge(l listen.Listener) Finding {
	f := Finding{fmt.Sprintf("port %d", s.port), Warning, fmt.Sprintf("needed for the %s, but in use by %s", s.name, l), s.advice}
	switch {
	case l.Name == s.program:
		f.Verdict, f.Do = OK, ""
	case l.PID == 0:
		f.Verdict, f.Found = Unknown, fmt.Sprintf("needed for the %s, but in use; only root can see by which process", s.name)
	}
	return f
}

func neededPorts() string {
	var list []string
	for _, s := range services {
		list = append(list, fmt.Sprint(s.port))
	}
	return strings.Join(list, ", ") + fmt.Sprintf(", %d-%d", firstDaemonPort, lastDaemonPort)
}
