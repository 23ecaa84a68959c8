package attach

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestKernelWithoutProtocolV2LeavesAnEncryptedClusterToUserSpace(t *testing.T) {
	const plain, encrypted = "[v2:10.0.0.1:3300,v1:10.0.0.1:6789]", "[v2:10.0.0.1:3300]"
	for _, c := range []struct {
		release, symbol, monitors string
		connects                  bool
	}{
		{"5.10.0-32-amd64", "ceph_con_open", plain, true},
		{"5.10.0-32-amd64", "ceph_con_open", encrypted, false},
		{"4.18.0-553.el8.x86_64", "ceph_con_v2_try_read", encrypted, true},
		{"5.11.0", "", encrypted, true},
		{"6.1.0-18-amd64", "", encrypted, true},
	} {
		proc := t.TempDir()
		err := errors.Join(os.MkdirAll(filepath.Join(proc, "sys/kernel"), 0o700),
			os.WriteFile(filepath.Join(proc, "sys/kernel/osrelease"), []byte(c.release+"\n"), 0o600),
			os.WriteFile(filepath.Join(proc, "kallsyms"), []byte("0000000000000000 t "+c.symbol+"\t[libceph]\n"), 0o600))
		if why := (kernelRelease{proc}).whyCannotConnect([]string{c.monitors}); err != nil || (why == "") != c.connects {
			t.Errorf("%+v: %q, %v", c, why, err)
		}
	}
}
