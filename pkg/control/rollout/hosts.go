package rollout

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// Host is a node with the daemons that store data on it.
type Host struct {
	decide.Host

	OSDs, Monitors     []string // the IDs of the host's OSDs and monitors
	UpOSDs, UpMonitors []string // those that are up, or in the quorum
	JoiningMonitors    []string // the new monitors that are not in the quorum yet
	NoOutState         admin.NoOut
	Refused            bool // whether Needed is a refusal by Ceph; see Need
}

// Placement describes where the daemons are.
type Placement struct {
	OSDNodes map[int]string // by OSD ID
	Monitors []daemon.Monitor
	Quorum   []string
}

// Hosts returns, sorted by name, the nodes that have OSDs or monitors, or on which Holdfast has set noout. The caller adds what it knows
// about drains.
func Hosts(ctx context.Context, c commands.Conn, p Placement) ([]*Host, error) {
	state, err := commands.OSDDump(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("read the OSD states: %w", err)
	}
	noOuts, err := admin.NoOuts(ctx, c, state)
	if err != nil {
		return nil, err
	}
	byName := map[string]*Host{}
	at := func(node string) *Host {
		if byName[node] == nil {
			byName[node] = &Host{Host: decide.Host{Name: node}, NoOutState: noOuts[node]}
		}
		return byName[node]
	}
	for node, noOut := range noOuts {
		if noOut.Marked { // including a host that no longer has OSDs
			at(node)
		}
	}
	for _, osd := range state.OSDs {
		node := p.OSDNodes[osd.ID]
		if node == "" {
			continue
		}
		h, id := at(node), strconv.Itoa(osd.ID)
		h.OSDs = append(h.OSDs, id)
		switch {
		case osd.Up > 0:
			h.UpOSDs, h.Runs = append(h.UpOSDs, id), true
		case osd.Missing():
			h.Down = strings.TrimPrefix(h.Down+", osd."+id, ", ")
		}
	}
	for _, m := range p.Monitors {
		h := at(m.Node)
		h.Monitors = append(h.Monitors, m.ID)
		if slices.Contains(p.Quorum, m.ID) {
			h.UpMonitors, h.Runs = append(h.UpMonitors, m.ID), true
		} else if m.Joins {
			h.JoiningMonitors, h.Runs = append(h.JoiningMonitors, m.ID), true
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *Host) int { return strings.Compare(a.Name, b.Name) }), nil
}

// Need is the reason why daemons must not stop. The zero value means that they may.
type Need struct {
	Reason string
	// Refused is true if Ceph has responded that stopping them would do harm, and false if the harm is uncertain or the query has failed.
	Refused bool
}

// WhyNeeded checks with Ceph whether the OSDs and monitors may stop.
func WhyNeeded(ctx context.Context, c commands.Conn, osds, monitors []string) Need {
	if len(osds) > 0 {
		if consent, err := commands.OSDsOKToStop(ctx, c, osds); !consent.Given {
			return needOf("osd."+strings.Join(osds, ", osd."), "make data unavailable", consent, err)
		}
	}
	if len(monitors) > 0 {
		if consent, err := commands.MonOKToStop(ctx, c, monitors); !consent.Given {
			return needOf("mon."+strings.Join(monitors, ", mon."), "break the quorum", consent, err)
		}
	}
	return Need{}
}

func needOf(daemons, harm string, consent commands.Consent, err error) Need {
	if err != nil {
		return Need{Reason: fmt.Sprintf("Ceph cannot confirm that %s can safely be stopped: %v", daemons, err)}
	}
	return Need{Reason: fmt.Sprintf("stopping %s would %s: %s", daemons, harm, consent.Refusal), Refused: true}
}

// WhyHostsNeeded is WhyNeeded for the daemons of hosts that stop together, including monitors that are still joining.
func WhyHostsNeeded(ctx context.Context, c commands.Conn, stopping, hosts []*Host) Need {
	if reason := whyJoiningMonitorsNeeded(stopping, hosts); reason != "" {
		return Need{Reason: reason}
	}
	var osds, monitors []string
	for _, h := range stopping {
		osds, monitors = append(osds, h.UpOSDs...), append(monitors, h.UpMonitors...)
	}
	return WhyNeeded(ctx, c, osds, monitors)
}

// whyJoiningMonitorsNeeded returns why new monitors on the stopping hosts must keep running, or "". Ceph cannot check that: such a monitor
// is not in the monitor map yet, and may add itself just before it stops. The other monitors have to be a majority even then.
func whyJoiningMonitorsNeeded(stopping, hosts []*Host) string {
	var joining []string
	var up, all int
	for _, h := range hosts {
		all += len(h.Monitors)
		if slices.Contains(stopping, h) {
			joining = append(joining, h.JoiningMonitors...)
		} else {
			up += len(h.UpMonitors)
		}
	}
	if len(joining) == 0 || up > all/2 {
		return ""
	}
	return fmt.Sprintf("mon.%s is joining the quorum, and stopping it now could leave only %d of %d monitors up, which is not a majority",
		strings.Join(joining, ", mon."), up, all)
}

// WhyHostNeeded is WhyHostsNeeded for one host, but does not count on the daemons of the absent hosts. Ceph takes up to half a minute to
// notice that a host has died, and cannot know that one is about to stop.
func WhyHostNeeded(ctx context.Context, c commands.Conn, host *Host, hosts []*Host, absent []string) string {
	osds, monitors := slices.Clone(host.UpOSDs), slices.Clone(host.UpMonitors)
	stopping := []*Host{host}
	var discounted []string
	for _, other := range hosts {
		if other.Name == host.Name || !slices.Contains(absent, other.Name) || !other.Runs {
			continue
		}
		stopping, discounted = append(stopping, other), append(discounted, other.Name)
		if len(host.UpOSDs) > 0 {
			osds = append(osds, other.UpOSDs...)
		}
		if len(host.UpMonitors) > 0 {
			monitors = append(monitors, other.UpMonitors...)
		}
	}
	var reason string
	if len(host.JoiningMonitors)+len(host.UpMonitors) > 0 {
		reason = whyJoiningMonitorsNeeded(stopping, hosts)
	}
	if reason == "" {
		reason = WhyNeeded(ctx, c, osds, monitors).Reason
	}
	if reason != "" && len(discounted) > 0 {
		reason = fmt.Sprintf("the daemons of %s are down or stopping, and %s", strings.Join(discounted, ", "), reason)
	}
	return reason
}
