package supervisor

import (
	"net"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// checkRoot returns an error unless the user is root. OSDs on disks, mounts and loop devices all need root.
func checkRoot() error {
	if os.Geteuid() != 0 {
		return fault.New(fault.Denied, "this command requires root: run it with sudo")
	}
	return nil
}

// checkListen validates the address.
func checkListen(listen string) error {
	if _, _, err := net.SplitHostPort(listen); err != nil {
		return fault.New(fault.Invalid, "--listen %s is not HOST:PORT", listen)
	}
	return nil
}
