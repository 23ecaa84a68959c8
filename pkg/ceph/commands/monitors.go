package commands

import (
	"context"
	"net"
	"slices"
	"strings"
)

// Quorum is the response to "quorum_status".
type Quorum struct {
	// Members are the IDs of the monitors in the quorum.
	Members []string `json:"quorum_names"`
	Map     struct {
		Monitors  []Monitor `json:"mons"`
		Stretched bool      `json:"stretch_mode"`
	} `json:"monmap"`
}

// Addresses returns the addresses of the monitors, sorted, each in the form [v2:IP:PORT,v1:IP:PORT].
func (q Quorum) Addresses() (list []string) {
	for _, m := range q.Map.Monitors {
		first := m.Addresses
		first.List = first.List[:min(len(first.List), 2)] // a third one is a former address, for old clients only
		list = append(list, first.String())
	}
	slices.Sort(list)
	return list
}

// Monitor is one monitor of the monitor map.
type Monitor struct {
	ID        string    `json:"name"`
	Addresses Addresses `json:"public_addrs"`
}

// Addresses lists a daemon's addresses, one for each protocol version.
type Addresses struct {
	List []struct {
		Protocol string `json:"type"` // v1 or v2
		Address  string `json:"addr"` // IP:PORT
	} `json:"addrvec"`
}

// String returns the addresses in the form [v2:IP:PORT,v1:IP:PORT].
func (a Addresses) String() string {
	var each []string
	for _, one := range a.List {
		each = append(each, one.Protocol+":"+one.Address)
	}
	return "[" + strings.Join(each, ",") + "]"
}

// IP returns the daemon's IP address, or "" if it has none.
func (a Addresses) IP() string {
	for _, one := range a.List {
		if ip, _, err := net.SplitHostPort(one.Address); err == nil {
			return ip
		}
	}
	return ""
}

// QuorumStatus returns the monitor map and the quorum.
func QuorumStatus(ctx context.Context, c Conn) (Quorum, error) {
	return monJSON[Quorum](ctx, c, "quorum_status", nil)
}

// MonRemove removes a monitor from the monitor map.
func MonRemove(ctx context.Context, c Conn, id string) error {
	return mon(ctx, c, "mon remove", args{"name": id})
}

// MonSetAddresses changes a monitor's addresses, given as [v2:IP:PORT,v1:IP:PORT].
func MonSetAddresses(ctx context.Context, c Conn, id, addresses string) error {
	return mon(ctx, c, "mon set-addrs", args{"name": id, "addrs": addresses})
}
