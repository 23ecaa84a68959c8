package share

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Server names a server with its own Ceph users and its own NFS recovery state.
type Server string

// OnMachines is the only server of a cluster without Kubernetes.
const OnMachines Server = ""

func (s Server) check() error {
	if strings.Trim(string(s), "0123456789abcdef") != "" {
		return fault.New(fault.Invalid, "%q is not the name of a server", s)
	}
	return nil
}

// Qualify returns this server's variant of a name.
func (s Server) Qualify(name string) string {
	if s == OnMachines {
		return name
	}
	return name + "-" + string(s)
}

// CephUserPrefix is the start of the names of all servers' Ceph users.
const CephUserPrefix = "client.hf-share"

// MountUser returns the Ceph user that mounts a share's volume for Samba.
func (s Server) MountUser(id ID) string { return fmt.Sprintf("%s-%d", s.Qualify(CephUserPrefix), id) }

// NFSUser returns the Ceph user of a share's export.
func (s Server) NFSUser(id ID) string { return s.MountUser(id) + "-nfs" }

// RecoveryUser returns the Ceph user with which NFS-Ganesha stores its list of clients.
func (s Server) RecoveryUser() string { return s.Qualify(CephUserPrefix) + "-recovery" }

// RecoveryNamespace returns the RADOS namespace of NFS-Ganesha's list of clients.
func (s Server) RecoveryNamespace() string { return s.Qualify("nfs") }
