package commands

import (
	"net/netip"
	"path"
	"strings"
)

// MDSSession is the connection of a CephFS client to a metadata server.
type MDSSession struct {
	Entity struct {
		Peer struct {
			Address string `json:"addr"` // IP:PORT
		} `json:"addr"`
	} `json:"entity"`
	Metadata struct {
		// Root is the directory that the client has mounted, as its user has typed it.
		Root       string `json:"root"`
		MountPoint string `json:"mount_point"` // neither the kernel nor libcephfs sends it
	} `json:"client_metadata"`
}

// DecodeMDSSessions decodes a metadata server's response to `session ls`.
func DecodeMDSSessions(out []byte, err error) ([]MDSSession, error) {
	return decode[[]MDSSession]("session ls", out, err)
}

// Host returns the client's IP address, or "" if it is unknown.
func (s MDSSession) Host() string {
	if address, err := netip.ParseAddrPort(s.Entity.Peer.Address); err == nil {
		return address.Addr().String()
	}
	return ""
}

// HasMounted reports whether the client has mounted an absolute directory, or one below it. A snapshot does not count.
func (s MDSSession) HasMounted(dir string) bool {
	root := path.Join("/", s.Metadata.Root) + "/"
	return strings.HasPrefix(root, path.Clean(dir)+"/") && !strings.Contains(root, "/.snap/")
}
