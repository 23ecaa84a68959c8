package commands

import (
	"context"
	"fmt"
)

// Teller sends a command to one monitor. ceph.Cluster implements it.
type Teller interface {
	TellMonitor(ctx context.Context, id string, cmd map[string]any) ([]byte, error)
}

// TellerConn also sends ordinary commands.
type TellerConn interface {
	Conn
	Teller
}

// Session is the connection of a client or a daemon to a monitor.
type Session struct {
	User string `json:"entity_name"`
	Peer struct {
		Address string `json:"addr"` // IP:PORT
		Nonce   uint32 `json:"nonce"`
	} `json:"socket_addr"`
}

// Address returns the peer's address in the form IP:PORT/NONCE.
func (s Session) Address() string { return fmt.Sprintf("%s/%d", s.Peer.Address, s.Peer.Nonce) }

// MonSessions returns the open sessions of one monitor. A session stays open when its user is removed.
func MonSessions(ctx context.Context, c Teller, id string) ([]Session, error) {
	out, err := c.TellMonitor(ctx, id, request("sessions", nil))
	return decode[[]Session]("sessions", out, err)
}

// Op is a request that a monitor has not finished.
type Op struct {
	Description string  `json:"description"`
	AgeSeconds  float64 `json:"age"`
}

// MonOps returns the unfinished requests of one monitor.
func MonOps(ctx context.Context, c Teller, id string) ([]Op, error) {
	out, err := c.TellMonitor(ctx, id, request("ops", nil))
	response, err := decode[struct {
		Ops []Op `json:"ops"`
	}]("ops", out, err)
	return response.Ops, err
}
