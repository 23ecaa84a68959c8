package attach

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Client returns the address of the device's Ceph client. It returns "" if this machine does not expose the address; the caller then finds
// it among the image's watchers.
func (d *Devices) Client(_ context.Context, dev Device) (ceph.ClientAddress, error) {
	if dev.Mounter != Krbd {
		return "", nil
	}
	data, err := os.ReadFile(d.krbd.bus("devices", strings.TrimPrefix(filepath.Base(dev.mapped().Path), "rbd"), "client_addr"))
	if errors.Is(err, os.ErrNotExist) { // a kernel before 4.9
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the Ceph client address of %s: %w", dev.Path, err)
	}
	return ceph.ParseClient(strings.TrimSpace(string(data)))
}

// Living reports whether an earlier Ceph client on this machine may still write to the volume.
func (d *Devices) Living(ctx context.Context, volume, mounter string, client ceph.ClientAddress) (bool, error) {
	if mounter != Krbd {
		return isHelperAlive(d.keeper.Describe(ctx, ID(volume)))
	}
	files, err := filepath.Glob(d.krbd.bus("devices", "*", "client_addr"))
	if err != nil {
		return false, err
	}
	for _, file := range files {
		data, _ := os.ReadFile(file) // the device may be unmapped concurrently
		if have, err := ceph.ParseClient(strings.TrimSpace(string(data))); err == nil && have == client {
			return true, nil
		}
	}
	return false, nil
}

// isHelperAlive reports whether the attach daemon's response shows a running helper. An attachment has only one helper at a time: the
// previous helper has always exited before the next one starts.
func isHelperAlive(status attachd.Status, err error) (bool, error) {
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil && status.Lives(), err
}

// Client returns the address of a mount's Ceph client, or "" if the kernel does not expose it.
func (d *Directories) Client(ctx context.Context, m Mount) (ceph.ClientAddress, error) {
	if m.Mounter != KernelFS {
		status, err := d.keeper.Describe(ctx, ID(m.Volume))
		if err != nil {
			return "", err
		}
		return ceph.ParseClient(status.Client)
	}
	id := make([]byte, 64)
	n, err := unix.Getxattr(m.Target, "ceph.client_id", id) // "client4242"; since Linux 5.11
	if err != nil {
		return "", nil //nolint:nilerr // older kernels do not expose the address
	}
	list, err := kernelClients()
	if errors.Is(err, fault.Unsupported) {
		return "", nil // a kernel without debugfs
	}
	return list[strings.TrimPrefix(string(id[:n]), "client")], err
}

// Living reports whether an earlier Ceph client on this machine may still write to the volume.
func (d *Directories) Living(ctx context.Context, volume, mounter string, client ceph.ClientAddress) (bool, error) {
	if mounter != KernelFS {
		status, err := d.keeper.Describe(ctx, ID(volume))
		if have, bad := ceph.ParseClient(status.Client); bad == nil && have != client {
			return false, err // a newer ceph-fuse has replaced the one that had this address
		}
		return isHelperAlive(status, err)
	}
	list, err := kernelClients()
	if err != nil {
		return false, err
	}
	for _, have := range list {
		if have == client {
			return true, nil
		}
	}
	return false, nil
}

// instance matches the line that names the client in the debugfs file ceph/FSID.clientID/status: "instance: client.4242 (2)10.0.0.1:0/123"
// (net/ceph/debugfs.c).
var instance = regexp.MustCompile(`(?m)^instance: client\.(\d+) (?:\(\d+\))?(\S+)$`)

// kernelClients lists the kernel's own CephFS and RBD clients by their number.
func kernelClients() (map[string]ceph.ClientAddress, error) {
	const debug = "/sys/kernel/debug"
	if _, err := os.Stat(debug + "/ceph"); err == nil {
		return readClients(debug + "/ceph")
	}
	// A container has no debugfs, so mount it temporarily.
	dir, err := os.MkdirTemp("", "debug")
	if err != nil {
		return nil, fmt.Errorf("list the kernel's Ceph clients: %w", err)
	}
	defer os.Remove(dir)
	if err := unix.Mount("none", dir, "debugfs", 0, ""); err != nil {
		return nil, fault.As(fault.Unsupported, fmt.Errorf("list the kernel's Ceph clients (debugfs): %w", err))
	}
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()
	return readClients(filepath.Join(dir, "ceph"))
}

func readClients(dir string) (map[string]ceph.ClientAddress, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*", "status"))
	if err != nil {
		return nil, err
	}
	list := map[string]ceph.ClientAddress{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if errors.Is(err, os.ErrNotExist) {
			continue // the client was just removed
		}
		if err != nil {
			return nil, fmt.Errorf("list the kernel's Ceph clients: %w", err)
		}
		id, client, ok := parseInstance(data)
		if ok {
			list[id] = client
		}
	}
	return list, nil
}

func parseInstance(status []byte) (id string, client ceph.ClientAddress, ok bool) {
	found := instance.FindSubmatch(bytes.TrimSpace(status))
	if found == nil {
		return "", "", false
	}
	client, err := ceph.ParseClient(string(found[2]))
	return string(found[1]), client, err == nil
}
