package nas

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// udev starts the arrays of a disk as soon as it is attached, and md may then write to it. A file in /run/udev/rules.d replaces the
// packaged rules of the same name until the next boot (udev(7)).

// assemblyRules are the names of mdadm's rules upstream and on Debian, and on Fedora.
var assemblyRules = [...]string{"64-md-raid-assembly.rules", "65-md-incremental.rules"}

const suspendedRules = "# `holdfast disks mount --wait` has suspended the automatic assembly of arrays, until `holdfast disks umount`.\n"

func (m Machine) runtimeRules(name string) string {
	return filepath.Join(m.Root, "run/udev/rules.d", name)
}

// SuspendAssembly keeps udev from starting the arrays of new disks. Running arrays are not affected.
func (m Machine) SuspendAssembly(ctx context.Context) error {
	if _, err := os.Stat(filepath.Join(m.Root, "run/udev/control")); err != nil {
		return fault.New(fault.Unsupported, "udev does not run here, so Holdfast cannot keep the system from starting the arrays: put "+
			"`AUTO -all` into mdadm.conf, and repeat the command without --wait")
	}
	for _, name := range assemblyRules {
		for _, own := range []string{filepath.Join(m.Root, "etc/udev/rules.d", name), m.runtimeRules(name)} {
			if content, _ := os.ReadFile(own); len(content) > 0 && string(content) != suspendedRules {
				return fault.New(fault.Precondition, "%s may start the arrays: move it away, and repeat the command", own)
			}
		}
	}
	err := os.MkdirAll(m.runtimeRules(""), 0o755)
	for _, name := range assemblyRules {
		if _, missing := os.Lstat(m.runtimeRules(name)); missing != nil {
			err = errors.Join(err, os.WriteFile(m.runtimeRules(name), []byte(suspendedRules), 0o644))
		}
	}
	if err != nil {
		return fmt.Errorf("suspend the assembly of arrays: %w", err)
	}
	return m.udevadm(ctx, "control", "--reload")
}

// ResumeAssembly reverses SuspendAssembly, if that is in effect.
func (m Machine) ResumeAssembly(ctx context.Context) (err error) {
	wasSuspended := false
	for _, name := range assemblyRules {
		if content, _ := os.ReadFile(m.runtimeRules(name)); string(content) == suspendedRules {
			wasSuspended, err = true, errors.Join(err, os.Remove(m.runtimeRules(name)))
		}
	}
	if err != nil || !wasSuspended {
		return err
	}
	return m.udevadm(ctx, "control", "--reload")
}

// AwaitDisks waits until udev has handled the disks that were attached.
func (m Machine) AwaitDisks(ctx context.Context) error { return m.udevadm(ctx, "settle") }

func (m Machine) udevadm(ctx context.Context, args ...string) error {
	_, err := m.Run.Run(ctx, command.Cmd{Name: "udevadm", Args: args})
	return err
}
