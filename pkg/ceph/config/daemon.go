// Package config defines what a Ceph mon, mgr, osd and mds needs to run: configuration, keys and capabilities, the commands that create its
// store, and its arguments. It starts nothing and keeps no state. The caller decides when and where a daemon runs, as a process or a pod.
package config

import (
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// Kind is the kind of a Ceph daemon.
type Kind string

// The kinds that Holdfast runs.
const (
	Mon Kind = "mon"
	Mgr Kind = "mgr"
	OSD Kind = "osd"
	MDS Kind = "mds"
	RGW Kind = "rgw" // the S3 gateway, which Ceph treats as a client
)

// Ref names one daemon of a cluster.
type Ref struct {
	Kind Kind
	ID   string // "a", "x", "0": without the kind
}

// Name returns Ceph's name of the daemon: "osd.0".
func (r Ref) Name() string { return string(r.Kind) + "." + r.ID }

// Entity returns the daemon's cephx name: "osd.0", "client.rgw.a".
func (r Ref) Entity() string {
	if r.Kind == RGW {
		return "client." + r.Name()
	}
	return r.Name()
}

// Program returns the executable's name: "ceph-osd".
func (r Ref) Program() string { return r.Kind.program() }

func (k Kind) program() string {
	if k == RGW {
		return "radosgw"
	}
	return "ceph-" + string(k)
}

// Monitors are named a to e. A cluster has at most five, and always an odd number, so that a majority exists.
const monIDs = "abcde"

// GatewayFrontend is the start of the gateway's rgw_frontends setting. Without tcp_nodelay, reading a small object takes 40 ms, because the
// kernel delays the last segment until the first is acknowledged.
const GatewayFrontend = "beast tcp_nodelay=1 "

// MonRef returns monitor i, counted from 0 to 4.
func MonRef(i int) Ref { return Ref{Mon, monIDs[i : i+1]} }

// OSDRef returns the OSD with the given id.
func OSDRef(id int) Ref { return Ref{OSD, strconv.Itoa(id)} }

// Command returns the command that runs a daemon in the foreground, so that its parent sees it exit. The arguments never change during a
// cluster's life, which lets a supervisor recognize a running daemon by its command line.
func (c Config) Command(r Ref) command.Cmd {
	id, options := r.ID, []string(nil)
	if r.Kind == RGW {
		id, options = r.Name(), GatewayOptions() // a gateway's entity type is "client"
	}
	return command.Cmd{
		Name: r.Program(), Env: []string{randomNonce}, Args: append([]string{"--foreground", "--conf", c.Paths.Conf(), "--id", id}, options...),
	}
}

// GatewayOptions returns the settings that keep an S3 gateway's data safe. They are command-line arguments, so that they override the
// [client] section, and so that a gateway that runs without them can be recognised and restarted.
func GatewayOptions() []string {
	return []string{
		// Disable the timeout, because a write that times out may still be applied. The gateway would treat that write as failed, and
		// release data that the object still needs (ceph: src/rgw/driver/rados, copy_obj and RadosMultipartUpload::abort).
		"--rados-osd-op-timeout=0",
		// The garbage collector may free a replaced object's data while a client is still downloading it, so Ceph advises a delay of at
		// least 30 minutes (rgw.yaml.in). The default of two hours would keep a small cluster full for too long.
		"--rgw-gc-obj-min-wait=1800",
		"--rgw-gc-processor-period=300",
	}
}

// randomNonce gives a restarted daemon a different address from its predecessor. By default the nonce is the process ID, but process IDs
// repeat in containers and after a reboot. The monitors then mistake the new daemon for the old one.
const randomNonce = "CEPH_USE_RANDOM_NONCE=1"
