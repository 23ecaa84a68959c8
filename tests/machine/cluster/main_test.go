// Package cluster tests clusters of several machines on one host. Each machine has its own namespaces for network, mounts, host name and
// processes, its own boot ID and its own data directory. The machines reach only each other. They share the kernel with its page cache and
// clock, the block devices and the installed programs, so a power cut loses no data that has reached a local file or disk.
//
// A test that fails keeps a copy of the machines' logs in the state directory, in failed-TEST.
package cluster

import (
	"fmt"
	"os"
	"testing"
)

// roleVariable makes the test binary run as a helper program instead of running tests.
const roleVariable = "HOLDFAST_LAB_ROLE"

func TestMain(m *testing.M) {
	var err error
	switch role := os.Getenv(roleVariable); role {
	case "":
		os.Exit(m.Run())
	case "usb":
		err = presentAsUSB(os.Args[1])
	case "switch":
		err = awaitShutdown()
	case "init":
		err = runInit(os.Args[1], os.Args[2], os.Args[3:])
	case "writer":
		err = writeRecords(os.Args[1])
	case "overwriter":
		err = overwriteFiles(os.Args[1], os.Args[2])
	case "load":
		err = runLoad(os.Args[1])
	case "reader":
		err = printContent(os.Args[1], os.Args[2] == "true")
	case "listener":
		err = acceptConnections(os.Args[1])
	case "capture":
		err = capturePackets(os.Args[1])
	case "discoverer":
		err = discoverShares()
	case "webhook":
		err = receiveWebhooks(os.Args[1])
	default:
		err = fmt.Errorf("%s: unknown role %q", roleVariable, role)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
