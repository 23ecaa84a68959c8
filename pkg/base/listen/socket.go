package listen

import (
	"context"
	"net"
	"time"
)

// IsListening reports whether a process accepts connections on a unix socket.
func IsListening(ctx context.Context, socket string) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "unix", socket)
	return err == nil && conn.Close() == nil
}
