// Package listen checks TCP ports, finds the processes that use them, and opens private unix sockets.
package listen

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// CheckPort returns an error that names the cause unless a TCP port is free. Port 0 checks only the address.
func CheckPort(address string, port int) error {
	listener, err := net.Listen("tcp", net.JoinHostPort(address, strconv.Itoa(port))) //nolint:noctx // the listener is closed at once
	if err == nil {
		return listener.Close()
	}
	switch {
	case errors.Is(err, unix.EADDRINUSE):
		return fault.New(fault.Busy, "port %d on %s is in use%s", port, address, Holder(port))
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return fault.New(fault.Invalid, "%s is not an address of this machine", address)
	}
	return fmt.Errorf("check port %d on %s: %w", port, address, err)
}

// Holder names the process that listens on a TCP port: " by NAME (pid N)", or "" if it is unknown.
func Holder(port int) string {
	list, err := Listeners("/", func(p int) bool { return p == port })
	if err != nil || len(list) == 0 || list[0].PID == 0 {
		return ""
	}
	return " by " + list[0].String()
}

// Private opens a unix socket to which only this user can connect. It replaces a stale one.
func Private(ctx context.Context, path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove the old socket: %w", err)
	}
	listener, err := (&net.ListenConfig{Control: setPrivateMode}).Listen(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("open the socket: %w", err)
	}
	return listener, nil
}

// setPrivateMode sets the socket's mode before bind(2) is called. bind then creates the socket file with that mode, minus the umask, so
// there is no moment at which other users could connect.
func setPrivateMode(_, _ string, raw syscall.RawConn) error {
	var failed error
	err := raw.Control(func(fd uintptr) { failed = syscall.Fchmod(int(fd), 0o600) })
	return errors.Join(err, failed)
}
