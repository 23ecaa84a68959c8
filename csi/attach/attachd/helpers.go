package attachd

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const (
	qemuProgram = "qemu-storage-daemon"
	fuseProgram = "ceph-fuse"
	diskNode    = "disk"
)

// checkHelpers checks for the helper programs and for FUSE.
func checkHelpers() Ability {
	var a Ability
	var missing []string
	_, err := os.Stat("/dev/fuse")
	fuse := err == nil
	if !fuse {
		missing = append(missing, "/dev/fuse is missing (modprobe fuse)")
	}
	_, err = exec.LookPath(qemuProgram)
	a.RBD = fuse && err == nil
	if err != nil {
		missing = append(missing, qemuProgram+" is missing (apt-get install qemu-system-common qemu-block-extra)")
	}
	_, err = exec.LookPath(fuseProgram)
	a.CephFS = fuse && err == nil
	if err != nil {
		missing = append(missing, fuseProgram+" is missing (apt-get install ceph-fuse)")
	}
	a.Reason = strings.Join(missing, "; ")
	return a
}

// program returns the name of the helper program for a kind of attachment.
func program(kind string) string {
	if kind == KindCephFS {
		return fuseProgram
	}
	return qemuProgram
}

// arguments returns a helper's command line, which contains no secret.
func (k *server) arguments(s Spec) ([]string, error) {
	conf, dir := filepath.Join(k.dir(s.ID), "ceph.conf"), k.dir(s.ID)
	if s.Kind == KindCephFS {
		var options []string
		if s.ReadOnly {
			options = append(options, "ro")
		}
		if s.Options != "" {
			options = append(options, s.Options)
		}
		options = append(options, "fsname="+Source(s.ID)) // appended last, so that it overrides the user's options
		return []string{fuseProgram, "-f", "-c", conf, "--id", s.User, k.target(s), "-o", strings.Join(options, ",")}, nil
	}
	// The options are passed as JSON because, unlike key=value, it preserves commas and spaces in names.
	//
	// librbd's cache is disabled. In 16.2 it sometimes reported a successful flush although a fence had blocked the write (7 of 40 runs),
	// and the kernel's page cache already caches the data.
	disk := map[string]any{
		"driver": "rbd", "node-name": diskNode, "pool": s.Pool, "image": s.Image, "user": s.User,
		"conf": conf, "discard": "unmap", "read-only": s.ReadOnly, "cache": map[string]any{"direct": true},
	}
	if s.Namespace != "" {
		disk["namespace"] = s.Namespace
	}
	var passphrase []string
	if s.Header > 0 {
		disk["encrypt"] = map[string]any{"format": "luks2", "key-secret": "passphrase"}
		passphrase = []string{"--object", "secret,id=passphrase,format=raw,file=" + unlockPath}
	}
	blockdev, err := json.Marshal(disk)
	if err != nil {
		return nil, fmt.Errorf("encode block device: %w", err)
	}
	export, err := json.Marshal(map[string]any{
		"type": "fuse", "id": "export", "node-name": diskNode, "mountpoint": k.target(s), "writable": !s.ReadOnly,
	})
	if err != nil {
		return nil, fmt.Errorf("encode export: %w", err)
	}
	return append(append([]string{qemuProgram}, passphrase...),
		"--blockdev", string(blockdev),
		"--chardev", "socket,id=qmp,path="+strings.ReplaceAll(filepath.Join(dir, "qmp.sock"), ",", ",,")+",server=on,wait=off",
		"--monitor", "chardev=qmp",
		"--export", string(export),
	), nil
}

// config returns the helper's ceph.conf: the monitors, the path of the key, and the timeouts.
func (k *server) config(s Spec) ([]byte, error) {
	for _, v := range append([]string{s.User, s.Filesystem, s.Directory}, s.Monitors...) {
		if strings.ContainsAny(v, "\n\r\x00") {
			return nil, fault.New(fault.Invalid, "attachment %s: the setting %q contains a line break", s.ID, v)
		}
	}
	timeout := int(k.cfg.OpTimeout / time.Second)
	var b strings.Builder
	fmt.Fprintf(&b, "[global]\nmon host = %s\nkeyring = %s\nlog to stderr = true\nerr to stderr = true\nlog file =\nadmin socket =\n",
		strings.Join(s.Monitors, ","), keyPath)
	if s.FSID != "" {
		fmt.Fprintf(&b, "fsid = %s\n", s.FSID)
	}
	fmt.Fprintf(&b, "[client]\nrados osd op timeout = %d\nrados mon op timeout = 30\nrbd cache = false\nclient quota = true\n", timeout)
	// A request that waits for a hung OSD makes the client fetch a new OSD map. With the defaults, that takes up to 15 s.
	b.WriteString("objecter timeout = 2\nobjecter tick interval = 2\n")
	if s.Kind == KindCephFS {
		fmt.Fprintf(&b, "admin socket = %s\n", quote(filepath.Join(k.dir(s.ID), "asok")))
		// With its object cache, ceph-fuse returns old data after a write with O_DIRECT (Client::_write), and data from a wrong offset while
		// another client appends. It also cannot keep the kernel's page cache out of a file that another client is changing.
		b.WriteString("client oc = false\n")
		if !s.PageCache {
			b.WriteString("fuse disable pagecache = true\n")
		}
		// When the MDS recalls dentries, ceph-fuse by default remounts its original path, and aborts if that fails. The mount has been moved away
		// from that path by then, so use FUSE's own invalidation (since Linux 3.18), which needs no path.
		b.WriteString(
			"client try dentry invalidate = true\nclient die on failed dentry invalidate = false\nclient die on failed remount = false\n")
		// A client whose monitor has died with the MDS must find another one before the new MDS evicts it. The default takes up to 40 s.
		b.WriteString("mon client ping interval = 3\nmon client ping timeout = 9\n")
		// Like the kernel's client, honour ACLs. They hold the rights of a shared volume's SMB users.
		b.WriteString("client acl type = posix_acl\n")
		// A mount that cannot succeed must fail before the caller times out.
		fmt.Fprintf(&b, "client mount timeout = 30\nclient mountpoint = %s\n", quote(s.Directory))
		if s.Filesystem != "" {
			fmt.Fprintf(&b, "client fs = %s\nclient mds namespace = %s\n", quote(s.Filesystem), quote(s.Filesystem))
		}
	}
	return []byte(b.String()), nil
}

// quote quotes a value for ceph.conf, so that ';' and '#' do not start a comment.
func quote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// secrets returns the contents of the files that the helper inherits: a keyring (keyPath) and, for an encrypted image, the passphrase
// (unlockPath).
func secrets(s Spec) [][]byte {
	list := [][]byte{fmt.Appendf(nil, "[client.%s]\nkey = %s\n", s.User, s.Key)}
	if s.Header > 0 {
		list = append(list, []byte(s.Passphrase))
	}
	return list
}
