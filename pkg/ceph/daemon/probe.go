package daemon

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// maxResponseSize limits the size of a response.
const maxResponseSize = 16 << 20

// Ask sends a command to a daemon's admin socket. The request is JSON terminated by a zero byte, and the response is prefixed with its
// length.
func Ask(ctx context.Context, socket, prefix string) ([]byte, error) {
	return send(ctx, socket, prefix, map[string]any{})
}

// send is Ask with arguments. It changes the map.
func send(ctx context.Context, socket, prefix string, args map[string]any) ([]byte, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "the daemon is not listening: %w", err)
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return nil, fmt.Errorf("set a deadline on the connection to the daemon: %w", err)
		}
	}
	args["prefix"], args["format"] = prefix, "json"
	request, err := json.Marshal(args)
	if err != nil {
		return nil, fmt.Errorf("encode %q: %w", prefix, err)
	}
	if _, err := conn.Write(append(request, 0)); err != nil {
		return nil, fault.New(fault.Unavailable, "send %q to the daemon: %w", prefix, err)
	}
	var length uint32
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return nil, fault.New(fault.Unavailable, "the daemon does not respond to %q: %w", prefix, err)
	}
	if length > maxResponseSize {
		return nil, fault.New(fault.Invalid, "the response to %q is too large (%d bytes)", prefix, length)
	}
	response := make([]byte, length)
	if _, err := io.ReadFull(conn, response); err != nil {
		return nil, fault.New(fault.Unavailable, "the daemon's response to %q is truncated: %w", prefix, err)
	}
	return response, nil
}

// Ready returns nil if the daemon is working. A monitor must be in a quorum.
func Ready(ctx context.Context, p config.Paths, r config.Ref) error {
	if r.Kind != config.Mon {
		return Live(ctx, p, r)
	}
	response, err := Ask(ctx, p.AdminSocket(r), "mon_status")
	if err != nil {
		return err
	}
	var status struct {
		State string `json:"state"`
	}
	if err := json.Unmarshal(response, &status); err != nil { // a monitor that has just started does not know the command yet
		return fault.New(fault.Unavailable, "%s does not report its state: %.100q", r.Name(), response)
	}
	if status.State != "leader" && status.State != "peon" {
		return fault.New(fault.Unavailable, "%s is not in quorum: its state is %s", r.Name(), status.State)
	}
	return nil
}

// Live returns nil if the daemon responds.
func Live(ctx context.Context, p config.Paths, r config.Ref) error {
	_, err := Ask(ctx, p.AdminSocket(r), "version")
	return err
}

// IsOSDActive reports whether an OSD on this machine has finished booting.
func IsOSDActive(ctx context.Context, p config.Paths, id int) bool {
	var status struct {
		State string `json:"state"`
	}
	response, err := Ask(ctx, p.AdminSocket(config.OSDRef(id)), "status")
	return err == nil && json.Unmarshal(response, &status) == nil && status.State == "active"
}

// WaitsToBoot reports whether an OSD runs, and has not asked the monitors to mark it up yet.
func WaitsToBoot(ctx context.Context, p config.Paths, r config.Ref) bool {
	var status struct {
		State string `json:"state"`
	}
	response, err := Ask(ctx, p.AdminSocket(r), "status")
	return err == nil && json.Unmarshal(response, &status) == nil && status.State == "preboot"
}
