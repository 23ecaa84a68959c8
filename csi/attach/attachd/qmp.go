package attachd

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// qmp runs one command on a QEMU Machine Protocol socket:
// https://www.qemu.org/docs/master/interop/qmp-spec.html
func qmp(ctx context.Context, socket, command string, arguments any) error {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", socket)
	if err != nil {
		return fault.As(fault.Unavailable, fmt.Errorf("reach qemu-storage-daemon: %w", err))
	}
	defer conn.Close()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(time.Minute)
	}
	_ = conn.SetDeadline(deadline) // cannot fail on a unix socket
	decoder, encoder := json.NewDecoder(conn), json.NewEncoder(conn)
	var greeting json.RawMessage
	if err := decoder.Decode(&greeting); err != nil {
		return fmt.Errorf("read greeting of qemu-storage-daemon: %w", err)
	}
	type request struct {
		Execute   string `json:"execute"`
		Arguments any    `json:"arguments,omitempty"`
	}
	for _, r := range []request{{"qmp_capabilities", nil}, {command, arguments}} {
		if err := encoder.Encode(r); err != nil {
			return fmt.Errorf("send %s: %w", r.Execute, err)
		}
		if err := qmpAnswer(decoder, r.Execute); err != nil {
			return err
		}
	}
	return nil
}

// qmpAnswer reads up to the command's response, and skips events.
func qmpAnswer(decoder *json.Decoder, command string) error {
	for {
		var response struct {
			Return json.RawMessage `json:"return"`
			Event  string          `json:"event"`
			Error  *struct {
				Class string `json:"class"`
				Desc  string `json:"desc"`
			} `json:"error"`
		}
		if err := decoder.Decode(&response); err != nil {
			return fmt.Errorf("read the response to %s: %w", command, err)
		}
		switch {
		case response.Error != nil:
			return fmt.Errorf("%s: qemu-storage-daemon reports: %s", command, response.Error.Desc)
		case response.Event == "":
			return nil
		}
	}
}
