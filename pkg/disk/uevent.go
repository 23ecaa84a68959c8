package disk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Event reports that a block device was added, removed or changed.
type Event struct {
	Action string // "add", "remove", "change", "move", "online", "offline", ...
	// Name is the name of the whole disk. It is "" if events were lost and all disks must be scanned.
	Name string
}

// Uevents receives the kernel's own device events (netlink, group 1), so udev is not needed.
type Uevents struct{ socket *os.File }

// receiveBuffer is the size of the socket buffer that queues events during a scan. An overflow is reported as lost events.
const receiveBuffer = 1 << 20

// OpenUevents starts listening. It must run in the host's network namespace to receive the host's events.
func OpenUevents() (*Uevents, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_KOBJECT_UEVENT)
	if err != nil {
		return nil, fmt.Errorf("listen to kernel events: %w", err)
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer) // on failure the buffer overflows sooner, which Next reports
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1}); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("listen to kernel events: %w", err)
	}
	return &Uevents{socket: os.NewFile(uintptr(fd), "uevents")}, nil
}

// Close stops listening and unblocks Next.
func (u *Uevents) Close() error { return u.socket.Close() }

// Next waits for the next event of a block device.
func (u *Uevents) Next(ctx context.Context) (Event, error) {
	stop := context.AfterFunc(ctx, func() { _ = u.socket.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	buf := make([]byte, 64<<10)
	for {
		n, err := u.socket.Read(buf)
		switch {
		case ctx.Err() != nil:
			return Event{}, ctx.Err()
		case errors.Is(err, unix.ENOBUFS):
			return Event{}, nil
		case err != nil:
			return Event{}, fmt.Errorf("listen to kernel events: %w", err)
		}
		if event, ok := parseUevent(buf[:n]); ok {
			return event, nil
		}
	}
}

// parseUevent parses a kernel message: "ACTION@PATH", then NAME=VALUE pairs, each terminated by NUL (lib/kobject_uevent.c). ok is false if
// the event is not about a block device.
func parseUevent(message []byte) (event Event, ok bool) {
	header, rest, _ := bytes.Cut(message, []byte{0})
	if !bytes.Contains(header, []byte("@")) {
		return event, false
	}
	values := map[string]string{}
	for pair := range bytes.SplitSeq(rest, []byte{0}) {
		key, value, _ := strings.Cut(string(pair), "=")
		values[key] = value
	}
	if values["SUBSYSTEM"] != "block" {
		return event, false
	}
	event.Action, event.Name = values["ACTION"], path.Base(values["DEVPATH"])
	if values["DEVTYPE"] == "partition" {
		event.Name = path.Base(path.Dir(values["DEVPATH"]))
	}
	return event, event.Action != "" && event.Name != "." && event.Name != "/"
}
