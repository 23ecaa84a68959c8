package osd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// responses is a cluster that responds with the text for each command.
type responses map[string]string

func (r responses) Mon(_ context.Context, command map[string]any, _ []byte) ([]byte, error) {
	return []byte(r[fmt.Sprint(command["prefix"])]), nil
}

func (r responses) Mgr(ctx context.Context, command map[string]any, input []byte) ([]byte, error) {
	if response := r["mgr"]; response != "" {
		return []byte(response), nil
	}
	return r.Mon(ctx, command, input)
}

func TestOSDThatIsUpElsewhereIsNotAdopted(t *testing.T) {
	n := &Node{Cluster: responses{
		"osd dump": `{"osds": [{"osd": 3, "uuid": "` + madeUUID + `", "up": 1, "public_addrs": {"addrvec": [{"addr": "192.0.2.8:6800"}]}}]}`,
	}}
	err := n.Adopt(Adoption{ID: 3, UUID: madeUUID, Disk: "d"})[0].do(t.Context())
	if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "osd.3 is up on another machine") {
		t.Error(err)
	}
}

func TestAdoptionOnAnotherHostStatesHowMuchDataMoves(t *testing.T) {
	cluster := responses{
		"osd tree": `{"nodes": [{"id": -2, "name": "n1", "children": [0]}, {"id": -3, "name": "n2", "children": [3]},
			{"id": 0, "crush_weight": 2}, {"id": 3, "crush_weight": 1}]}`,
		"mgr": `{"osd_stats": [{"osd": 0, "kb_used_data": 4096}]}`, // osd.3 is down
	}
	for host, want := range map[string]string{"n2": "", "n1": "from host n2 to n1 in the CRUSH map. Ceph then copies roughly 4 MiB"} {
		d := &draft{node: &Node{Cluster: cluster, Host: host, Paths: config.Paths{Dir: t.TempDir()}}}
		if err := d.noteHostChange(t.Context(), 3); err != nil || (want == "") != (d.Notes == nil) ||
			!strings.Contains(strings.Join(d.Notes, ""), want) {
			t.Errorf("on %s: %q, %v", host, d.Notes, err)
		}
	}
}

func TestOSDThatRookHasEncryptedIsNotCalledRemoved(t *testing.T) {
	label := storage.OSD{FSID: "f", Encrypted: true}
	_, err := (&Node{FSID: "f"}).ownOSD(storage.Disk{Contents: []storage.Content{{OSD: &label}}})
	if (Placed{Label: label}).Own("f") || err == nil || strings.Contains(err.Error(), "wipe") {
		t.Errorf("the OSD counts as Holdfast's, or the error is %v", err)
	}
}

func TestOSDIsNotStartedOnTwoMachines(t *testing.T) {
	here := []net.Addr{
		&net.IPNet{IP: net.ParseIP("127.0.0.1"), Mask: net.CIDRMask(8, 32)}, &net.IPNet{IP: net.ParseIP("10.0.0.7"), Mask: net.CIDRMask(24, 32)},
		&net.IPNet{IP: net.ParseIP("fd00::7"), Mask: net.CIDRMask(64, 128)},
	}
	at := netip.MustParseAddr
	for name, c := range map[string]struct {
		placed Placed
		want   bool
	}{
		"down":                                {Placed{Address: at("10.0.0.8")}, false},
		"up, and it died with this machine":   {Placed{Up: true, Address: at("10.0.0.7")}, false},
		"the same, by IPv6":                   {Placed{Up: true, Address: at("fd00::7")}, false},
		"up at another machine of the subnet": {Placed{Up: true, Address: at("10.0.0.8")}, true},
		"up, and nobody knows where":          {Placed{Up: true}, true},
	} {
		if got := isUpAtAnotherAddress(c.placed, here); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
