package cephadmin

import (
	"context"
	"net"
)

// Quorum is the response to "quorum_status".
type Quorum struct {
	// Members are the IDs of the monitors in the quorum.
	Members []string `json:"quorum_names"`
	Map     struct {
		Monitors []Monitor `json:"mons"`
	} `json:"monmap"`
}

// Monitor is one monitor of the monitor map.
type Monitor struct {
	ID        string    `json:"name"`
	Addresses Addresses `json:"public_addrs"`
}

// Addresses lists a daemon's addresses, one for each protocol version.
type Addresses struct {
	List []struct {
		Address string `json:"addr"` // IP:PORT
	} `json:"addrvec"`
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

// MonOKToStop returns nil if a quorum remains without the given monitors. Otherwise the error contains Ceph's reason.
func MonOKToStop(ctx context.Context, c Conn, ids []string) error {
	return mon(ctx, c, "mon ok-to-stop", args{"ids": ids})
}

// MonRemove removes a monitor from the monitor map.
func MonRemove(ctx context.Context, c Conn, id string) error {
	return mon(ctx, c, "mon remove", args{"name": id})
}
