package daemon_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"uuid"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestMkfsContinuesIfItsMonitorExitsDuringTheHandshake lists two monitors: a proxy that exits at the worst moment, and the real one. The
// proxy has the better priority, so mkfs tries it first.
func TestMkfsContinuesIfItsMonitorExitsDuringTheHandshake(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	cluster := newCluster("127.78.24.")
	exiting := net.JoinHostPort(cluster.Monitors[1].Address, "3300")
	cluster.Monitors = cluster.Monitors[:1]
	mon := daemon.Container{
		Ref: config.MonRef(0), Address: cluster.Monitors[0].Address, Dir: filepath.Join(dir, "a"), Keyring: newKeyring(t, dir),
		Cluster: cluster, Runner: command.System{},
	}
	start(t, mon)
	awaitReady(t, mon)
	working := net.JoinHostPort(mon.Address, "3300")
	interrupted := exitAfterAuthentication(t, exiting, working)

	paths, osd := config.Paths{Dir: filepath.Join(dir, "node")}, config.OSDRef(0)
	conf := fmt.Sprintf("[global]\nfsid = %s\nkeyring = %s\nlog file =\nadmin socket =\nbluestore block size = 1073741824\n"+
		"[mon.b]\nmon addr = v2:%s\nmon priority = 0\n[mon.a]\nmon addr = v2:%s\nmon priority = 1\n",
		cluster.FSID, paths.Keyring(osd.Name()), exiting, working)
	for _, d := range []string{paths.Data(osd), paths.Keys()} {
		if err := os.MkdirAll(d, 0o750); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(paths.Conf(), []byte(conf), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience) // less than Ceph's default timeout
	defer cancel()
	admin := []string{"--conf", config.Paths{Dir: mon.Dir}.Conf(), "--keyring", mon.Keyring}
	for _, cmd := range []command.Cmd{
		{Name: "ceph", Args: append(admin, "auth", "get-or-create", osd.Name(), "mon", "profile osd", "-o", paths.Keyring(osd.Name()))},
		paths.OSDMkfsCommand(osd, uuid.NewV4().String()),
	} {
		if _, err := mon.Runner.Run(ctx, cmd); err != nil {
			t.Fatal(err)
		}
	}
	if err := interrupted(); err != nil {
		t.Errorf("no handshake was interrupted: %v", err)
	}
	if _, err := os.Stat(filepath.Join(paths.Data(osd), "ready")); err != nil {
		t.Errorf("the store is not complete: %v", err)
	}
}

// exitAfterAuthentication forwards one connection to a monitor until the client is authenticated, and then closes the connection and the
// port. The returned function stops the proxy, and returns nil if it got that far.
func exitAfterAuthentication(t *testing.T, listen, monitor string) (result func() error) {
	t.Helper()
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		client, err := listener.Accept()
		listener.Close()
		if err == nil {
			err = forwardAuthentication(client, monitor)
		}
		done <- err
	}()
	result = sync.OnceValue(func() error {
		listener.Close()
		return <-done
	})
	t.Cleanup(func() { _ = result() })
	return result
}

// forwardAuthentication forwards the monitor's banner and its frames up to AUTH_DONE. The format is in Ceph's doc/dev/msgr2.rst.
func forwardAuthentication(client net.Conn, monitor string) error {
	const bannerSize, preambleSize, crcSize, tagAuthDone = 26, 32, 4, 6
	var requests sync.WaitGroup
	defer requests.Wait()
	defer client.Close()
	server, err := net.Dial("tcp", monitor)
	if err != nil {
		return err
	}
	defer server.Close()
	requests.Go(func() { _, _ = io.Copy(server, client) }) // until the connections are closed
	if _, err := io.CopyN(client, server, bannerSize); err != nil {
		return err
	}
	for preamble := make([]byte, preambleSize); preamble[0] != tagAuthDone; {
		if _, err := io.ReadFull(io.TeeReader(server, client), preamble); err != nil {
			return err
		}
		if _, err := io.CopyN(client, server, int64(binary.LittleEndian.Uint32(preamble[2:]))+crcSize); err != nil {
			return err
		}
	}
	return nil
}
