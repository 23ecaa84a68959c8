package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// Elsewhere reports whether an OSD is up on another node. The OSD's address does not reveal that, because containers have their own
// addresses.
func (n *Env) Elsewhere(ctx context.Context, p Placed) (bool, error) {
	if !p.Up {
		return false, nil
	}
	host, err := commands.OSDHostname(ctx, n.Cluster, p.ID)
	if errors.Is(err, fault.NotFound) { // rebuilt monitors only have the last OSD map, without metadata
		return false, nil
	}
	return host != n.Host, err
}

// MayRunElsewhere reports whether an OSD that is not running on this node may be running on another one that shares the disk (dual-ported
// SAS, iSCSI). Two daemons that write to the same disk destroy its data.
func (n *Env) MayRunElsewhere(ctx context.Context, p Placed) (bool, error) {
	if n.Host != "" || !p.Up {
		return n.Elsewhere(ctx, p)
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return false, fmt.Errorf("find the addresses of this machine: %w", err)
	}
	return isUpAtAnotherAddress(p, own), nil
}

// isUpAtAnotherAddress is false for an OSD that the map shows at one of this machine's addresses, because that is a leftover from a crash.
func isUpAtAnotherAddress(p Placed, own []net.Addr) bool {
	return p.Up && !slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr().WithZone("") == p.Address.Unmap()
	})
}

// checkNotElsewhere refuses to start an OSD that may be running on another node.
func (n *Env) checkNotElsewhere(ctx context.Context, uuid string) error {
	e, err := n.byUUID(ctx, uuid)
	if err != nil {
		return err
	}
	away, err := n.MayRunElsewhere(ctx, Placed{ID: e.ID, Up: e.Up == 1, Address: addressOf(e)})
	if away && err == nil {
		err = fault.New(fault.Precondition, "%s is up on another machine, and two daemons on one disk destroy its data: stop it there. "+
			"If that machine is off, wait until Ceph marks the OSD down", name(e.ID))
	}
	return err
}

// noteHostChange explains that an OSD's start on this node moves data, if the CRUSH map has the OSD on another host.
func (d *draft) noteHostChange(ctx context.Context, id int) error {
	tree, err := commands.OSDTree(ctx, d.node.Cluster)
	if err != nil {
		return err
	}
	own, err := d.node.CrushHost()
	i := slices.IndexFunc(tree.Nodes, func(b crushItem) bool { return slices.Contains(b.Children, id) })
	if err != nil || i < 0 || tree.Nodes[i].Name == own {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, forecastTimeout)
	defer cancel()
	amount := "twice as much data as the OSD stores"
	if stats, err := commands.OSDStats(limited, d.node.Cluster); err == nil {
		if share := expectedData(tree, stats, id); share > 0 {
			amount = (2 * share).String()
		}
	}
	d.Notes = append(d.Notes, fmt.Sprintf("%s moves from host %s to %s in the CRUSH map. Ceph then copies roughly %s without a further "+
		"approval: the OSD's data goes to other OSDs, and it gets other data", name(id), tree.Nodes[i].Name, own, amount))
	return nil
}

// expectedData estimates an OSD's data from its weight, because an OSD that is down has no statistics.
func expectedData(tree commands.Tree, stats []commands.OSDStat, id int) storage.Bytes {
	var data, weights, own float64
	for _, item := range tree.Nodes {
		if item.ID == id {
			own = item.Weight
		}
		if kib := statOf(stats, item.ID).DataKB; kib > 0 {
			data, weights = data+float64(kib), weights+item.Weight
		}
	}
	if weights == 0 {
		return 0
	}
	return storage.Bytes(data*own/weights) * storage.KiB
}

var crushHostLine = regexp.MustCompile(`(?m)^\s*crush[ _]location\s*=.*\bhost=(\S+)`)

// CrushHost returns the host to which an OSD moves itself when it starts on this node.
func (n *Env) CrushHost() (string, error) {
	conf, _ := os.ReadFile(n.Paths.Conf()) // without the option, Ceph uses the short host name
	if m := crushHostLine.FindSubmatch(conf); m != nil {
		return string(m[1]), nil
	}
	own, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("get the host name: %w", err)
	}
	own, _, _ = strings.Cut(own, ".")
	return cmp.Or(n.Host, own), nil
}
