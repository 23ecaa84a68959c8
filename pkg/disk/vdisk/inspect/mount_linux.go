package inspect

import "golang.org/x/sys/unix"

// mountUntrusted mounts the device with nosuid, nodev and noexec: the image may come from anywhere.
func mountUntrusted(device, at, kind string) error {
	options := map[string]string{"xfs": "nouuid"}[kind]
	return unix.Mount(device, at, kind, unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, options)
}

func unmount(at string) error { return unix.Unmount(at, 0) }
