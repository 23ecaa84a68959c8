package ceph

import (
	"context"
	"encoding/json"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ClientAddress identifies a client as the blocklist does, by IP address and nonce: "10.0.0.1:0/123" or "[fd00::1]:0/123". ParseClient
// normalizes it, so that addresses can be compared with ==.
type ClientAddress string

// ParseClient parses a client's address as Ceph's programs, the kernel and librbd write it. The messenger version ("v1:", "v2:", "any:") is
// optional. Any port is accepted, because clients do not listen on a port. ParseClient returns fault.Invalid for other text, and for an
// address without a nonce, which would match every client of a machine.
func ParseClient(text string) (ClientAddress, error) {
	bad := func() (ClientAddress, error) {
		return "", fault.New(fault.Invalid, "client address %q: want IP:PORT/NONCE", text)
	}
	rest := text
	for _, version := range []string{"v1:", "v2:", "any:"} {
		if cut, ok := strings.CutPrefix(text, version); ok {
			rest = cut
		}
	}
	hostPort, nonce, ok := strings.Cut(rest, "/")
	if !ok {
		return bad()
	}
	number, err := strconv.ParseUint(nonce, 10, 32)
	if err != nil || number == 0 {
		return bad()
	}
	address, err := netip.ParseAddrPort(hostPort)
	if err != nil || address.Addr().IsUnspecified() || address.Addr().Zone() != "" {
		return bad()
	}
	host := netip.AddrPortFrom(address.Addr().Unmap(), 0)
	return ClientAddress(host.String() + "/" + strconv.FormatUint(number, 10)), nil
}

// Host returns the IP address.
func (c ClientAddress) Host() string {
	hostPort, _, _ := strings.Cut(string(c), "/")
	address, err := netip.ParseAddrPort(hostPort)
	if err != nil {
		return ""
	}
	return address.Addr().String()
}

// Fencer blocklists single clients. OSDs and MDSs then reject all their requests, including those in flight.
// https://docs.ceph.com/en/pacific/rados/operations/control/
type Fencer interface {
	// Self returns the address of this connection.
	Self(ctx context.Context) (ClientAddress, error)
	// Fence blocklists a client for a duration; a repeated call restarts the duration. When Fence returns, the monitors have committed the
	// change, but an OSD keeps serving the client until it receives the new map; see Barrier.
	Fence(ctx context.Context, client ClientAddress, lasting time.Duration) error
	// Barrier returns when every OSD of the pool knows all current fences, so that no write of a fenced client can succeed.
	Barrier(ctx context.Context, pool string) error
	// Unfence removes a client from the blocklist. It is idempotent.
	Unfence(ctx context.Context, client ClientAddress) error
}

// BlocklistCommand returns the monitor command that adds a client to the blocklist or removes it. The duration is used only when adding.
func BlocklistCommand(add bool, client ClientAddress, lasting time.Duration) map[string]any {
	if add {
		// The expiry must be a float: Ceph rejects 60 but accepts 60.0.
		return map[string]any{
			"prefix": "osd blocklist", "blocklistop": "add", "addr": string(client),
			"expire": json.Number(strconv.FormatInt(int64(lasting/time.Second), 10) + ".0"),
		}
	}
	return map[string]any{"prefix": "osd blocklist", "blocklistop": "rm", "addr": string(client)}
}
