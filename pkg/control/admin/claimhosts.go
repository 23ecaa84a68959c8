package admin

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

//holdfast:checks one-machine members kubernetes

// claimHostPrefix starts the CRUSH host of a portable OSD. No node's name has an underscore, so every observer can recognise such a host
// from the CRUSH map.
const claimHostPrefix = "claim_"

// ClaimHost returns the CRUSH host of the portable OSD on a PersistentVolumeClaim. No data moves when the OSD changes its node.
func ClaimHost(claim string) string { return claimHostPrefix + claim }

// IsClaimHost reports whether a CRUSH host stands for a claim instead of a node.
func IsClaimHost(host string) bool { return strings.HasPrefix(host, claimHostPrefix) }

// useRealNodes recounts the copies by the nodes on which the portable OSDs have last started. CRUSH cannot keep their copies apart.
func (found *Copies) useRealNodes(ctx context.Context, c commands.Conn, now placement.Cluster) error {
	if !found.portable {
		return nil
	}
	byCRUSH, crushHosts := found.OnHost, maps.Clone(found.Hosts)
	found.OnHost = nil // unknown after an error
	reports, err := commands.AllOSDDevices(ctx, c)
	if err != nil {
		return err
	}
	for _, report := range reports {
		if host := found.Hosts[report.ID]; IsClaimHost(host) && report.Host != "" {
			found.Hosts[report.ID] = report.Host
			if found.Domains[host] != "" {
				found.Domains[report.Host] = found.Domains[host]
			}
		}
	}
	nodeOf := func(osd int) string { return found.Hosts[osd] }
	if found.OnHost, err = now.MostTogether(nodeOf); err != nil {
		return err
	}
	if !maps.Equal(byCRUSH, found.OnHost) {
		found.SharedNodes = nodesWithSeveralHosts(found.Hosts, crushHosts)
	}
	found.HostSpares, err = now.HostSpares(nodeOf)
	return err
}

func nodesWithSeveralHosts(nodes, crushHosts map[int]string) (shared []string) {
	seen := map[string]string{}
	for osd, node := range nodes {
		if other, exists := seen[node]; exists && other != crushHosts[osd] {
			shared = append(shared, node)
		}
		seen[node] = crushHosts[osd]
	}
	return slices.Compact(slices.Sorted(slices.Values(shared)))
}

func (e Evidence) sharedNodeChecks() []health.Check {
	if nodes := e.Snapshot.Copies.SharedNodes; len(nodes) > 0 && !e.Snapshot.Stale() {
		return []health.Check{{
			Code: string(codes.CopiesShareNode), Severity: health.Warn, Action: e.action(codes.CopiesShareNode),
			Message: "some data has several copies on one node, because portable OSDs run together on " + plural.List(nodes, 5),
		}}
	}
	return nil
}
