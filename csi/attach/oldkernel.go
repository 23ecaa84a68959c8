package attach

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// explainKey replaces EINVAL with advice if the kernel may not support the user's key type. There is no way to query for that support:
// Linux 7.0 added it, and distributions have backported it.
func explainKey(err error, user ceph.Credentials) error {
	if !errors.Is(err, unix.EINVAL) {
		return err
	}
	if t, _ := config.TypeOfKey(user.Key.Reveal()); t != config.AES256K {
		return err
	}
	// Do not wrap with %w, because the new error has a different fault class.
	return fault.New(fault.Precondition, "the key of the Ceph user %[1]s has type %[2]s, which kernels before Linux 7.0 do not support: "+
		"run `ceph auth rotate --key-type %[3]s client.%[1]s`, and replace this node's key (in Kubernetes the node-stage Secret): %[4]v",
		shell.Quote(user.User), config.AES256K, config.AES, err)
}

// kernelRelease describes the running kernel. Its zero value reads this machine.
type kernelRelease struct{ proc string }

// whyCannotConnect returns why the kernel's clients cannot reach monitors that offer only protocol v2, as in an encrypted cluster, or "".
// The kernel's Ceph module must be loaded. Linux 5.11 added that protocol, and distributions have backported it.
func (k kernelRelease) whyCannotConnect(monitors []string) string {
	if m, err := parseMonitors(monitors); err != nil || len(m.v1) > 0 { // the attachment reports a bad address
		return ""
	}
	read := func(name string) []byte {
		text, _ := os.ReadFile(filepath.Join(cmp.Or(k.proc, "/proc"), name)) // without evidence, user space is the safe choice
		return text
	}
	version := make([]int, 2)
	_, _ = fmt.Sscanf(string(read("sys/kernel/osrelease")), "%d.%d", &version[0], &version[1])
	if slices.Compare(version, []int{5, 11}) >= 0 || bytes.Contains(read("kallsyms"), []byte(" ceph_con_v2_")) {
		return ""
	}
	return "the cluster needs Ceph's protocol v2, which the kernel lacks"
}
