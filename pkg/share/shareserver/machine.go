package shareserver

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// This file checks whether the machine can run a server.

const smbPort, nfsPort, wsddPort = share.SMBPort, share.NFSPort, 5357

// CheckPackages returns an error with the command that installs the missing packages of some protocols.
func CheckPackages(protocols ...share.Protocol) error {
	return checkPackages(preflight.Has("/"), protocols)
}

func checkPackages(has func(string) bool, protocols []share.Protocol) error {
	modules := "samba"
	if release, _ := os.ReadFile("/etc/debian_version"); bytes.HasPrefix(release, []byte("12")) { // later releases have merged the packages
		modules = "samba-vfs-modules"
	}
	needs := map[share.Protocol]map[string]string{
		share.SMB: {
			"ceph-fuse": "ceph-fuse", "smbd": "samba", "usr/lib/*/samba/vfs/shadow_copy2.so": modules,
			"usr/lib/*/libnss_wrapper.so": "libnss-wrapper",
		},
		share.NFS: {
			"ceph-fuse": "ceph-fuse", "ganesha.nfsd": "nfs-ganesha", "usr/lib/*/ganesha/libfsalceph.so": "nfs-ganesha-ceph",
			"ganesha-rados-grace": "nfs-ganesha-rados-grace", "rpcinfo": "rpcbind",
		},
	}
	missing := map[string]bool{}
	for _, p := range protocols {
		for file, name := range needs[p] {
			if !has(file) {
				missing[name] = true
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fault.New(fault.Precondition, "packages are missing: run `apt-get install -y --no-install-recommends %s`",
		shell.Join(slices.Sorted(maps.Keys(missing))...))
}

// CheckPort returns fault.Busy if a server of the protocol would conflict with one that runs. The zero address means all addresses.
// It ignores the sockets of the given processes.
func CheckPort(p share.Protocol, address netip.Addr, ownPIDs ...int) error {
	_, err := checkPort(p, address, ownPIDs...)
	return err
}

// Descendants lists a process with all processes below it.
func Descendants(pid int) []int {
	children := map[int][]int{}
	all, _ := procfs.AllProcs() // without /proc, CheckPort fails too
	for _, p := range all {
		if stat, err := p.Stat(); err == nil && stat.PPID > 0 {
			children[stat.PPID] = append(children[stat.PPID], p.PID)
		}
	}
	list := []int{pid}
	for i := 0; i < len(list) && i < len(all); i++ {
		list = append(list, children[list[i]]...)
	}
	return list
}

// checkPort also reports whether one of the processes listens. A successful bind would prove nothing: two Sambas can bind the same
// address, and then each gets a part of the clients.
func checkPort(p share.Protocol, address netip.Addr, ownPIDs ...int) (listens bool, err error) {
	sockets, err := socketsOn(p.Port(), unix.BPF_TCP_LISTEN)
	var own []string
	for _, pid := range ownPIDs {
		if server, err := procfs.NewProc(pid); err == nil {
			files, _ := server.FileDescriptorTargets() // it may have exited
			own = append(own, files...)
		}
	}
	for _, s := range sockets {
		switch overlaps := !address.IsValid() || s.local == address; {
		case slices.Contains(own, fmt.Sprintf("socket:[%d]", s.inode)):
			listens = true
		case p == share.SMB && overlaps:
			err = fault.New(fault.Busy, "another SMB server uses port %d. If you do not need it, run `systemctl disable --now smbd nmbd`. "+
				"To keep it, give the shares an unused address of their own, such as with `holdfast share address 192.168.1.50/24`", smbPort)
		case p == share.NFS && (overlaps || s.local.IsUnspecified()):
			disable := "`systemctl disable --now nfs-ganesha`"
			if _, absent := os.Stat("/proc/net/rpc/nfsd"); absent == nil {
				disable += " and `systemctl disable --now nfs-server`"
			}
			err = fault.New(fault.Busy, "another NFS server uses port %d. If you do not need it, run %s. To keep it, "+
				"bind it to the machine's address, and give the shares their own with `holdfast share address`", nfsPort, disable)
		}
	}
	return listens, err
}

type socket struct {
	local, remote netip.Addr
	inode         uint64
}

// socketsOn lists the TCP sockets that have a local port and a state.
func socketsOn(port uint16, state uint64) (list []socket, err error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return nil, err
	}
	v4, err := proc.NetTCP() //nolint:staticcheck // netlink's alternative needs a kernel module
	if err != nil {
		return nil, fmt.Errorf("list the TCP sockets: %w", err)
	}
	v6, _ := proc.NetTCP6() //nolint:staticcheck // as above; it fails if IPv6 is off
	for _, s := range append(v4, v6...) {
		if s.LocalPort == uint64(port) && s.St == state {
			local, _ := netip.AddrFromSlice(s.LocalAddr)
			remote, _ := netip.AddrFromSlice(s.RemAddr)
			list = append(list, socket{local.Unmap(), remote.Unmap(), s.Inode})
		}
	}
	return list, nil
}
