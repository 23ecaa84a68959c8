package attachd

import (
	"bufio"
	"encoding/binary"
	"net"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
)

// TestTheAddressOfCephFuseOfEachRelease queries a socket that replays ceph-fuse's recorded response.
func TestTheAddressOfCephFuseOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		socket := filepath.Join(newServer(t).cfg.StateDir, "asok")
		listener, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		response, served := c.Answer(t, "ceph-fuse status"), make(chan error, 1)
		go func() { served <- answerOnce(listener, response) }()
		address, err := clientAddress(t.Context(), socket)
		if err != nil || !regexp.MustCompile(`^127\.0\.0\.1:0/[1-9]\d*$`).MatchString(address) {
			t.Errorf("got %q, %v", address, err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

// answerOnce replies to one request with the length of response, followed by response itself.
func answerOnce(listener net.Listener, response []byte) error {
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := bufio.NewReader(conn).ReadString(0); err != nil {
		return err
	}
	if err := binary.Write(conn, binary.BigEndian, uint32(len(response))); err != nil {
		return err
	}
	_, err = conn.Write(response)
	return err
}
