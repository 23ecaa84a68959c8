package attachd

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"time"
)

// clientAddress reads ceph-fuse's client address from its admin socket. The request is a command and a zero byte. The response is its
// length (4 bytes, big-endian) and then JSON. https://docs.ceph.com/en/pacific/rados/operations/monitoring/#using-the-admin-socket
func clientAddress(ctx context.Context, socket string) (string, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", socket)
	if err != nil {
		return "", fmt.Errorf("reach ceph-fuse: %w", err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second)) // cannot fail on a unix socket
	if _, err := io.WriteString(conn, `{"prefix": "status", "format": "json"}`+"\x00"); err != nil {
		return "", fmt.Errorf("query ceph-fuse: %w", err)
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return "", fmt.Errorf("read the response from ceph-fuse: %w", err)
	}
	var status struct {
		Address string `json:"addr_str"`
	}
	if err := json.NewDecoder(io.LimitReader(conn, int64(min(size, 1<<20)))).Decode(&status); err != nil {
		return "", fmt.Errorf("read the response from ceph-fuse: %w", err)
	}
	return status.Address, nil
}
