package plancmd

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

func TestStackOSDBesideEncryptedOSDs(t *testing.T) {
	const fsid, otherFSID = "0f9b1d52-6a43-4c1e-9d27-3b8e5f7a1c60", "1f9b1d52-6a43-4c1e-9d27-3b8e5f7a1c60"
	header := make([]byte, 512)
	copy(header, "LUKS\xba\xbe\x00\x02")
	copy(header[208:], signature.SubsystemOfOSD+fsid)
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "sda", Size: 4e12, Serial: "A", Head: header})
	m.Add(disktest.Disk{Name: "sdb", Size: 4e12, Serial: "B"})
	m.Add(disktest.Disk{Name: "sdc", Size: 4e12, Serial: "C"})
	for _, c := range []struct {
		cluster, flags string
		want           error
	}{
		{fsid, "--osd", fault.Precondition},
		{fsid, "--osd --encrypt", fault.Unsupported},
		{fsid, "--osd --encrypt=false", nil},
		{fsid, "--fs none", nil},
		{otherFSID, "--osd", nil},
	} {
		paths := config.Paths{Dir: t.TempDir()}
		if err := os.WriteFile(paths.Conf(), []byte("[global]\nfsid = "+c.cluster+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := PlanCommand()
		cmd.PersistentFlags().String("data-dir", paths.Dir, "")
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs(append([]string{"new", "bulk", "--images", "--root", m.Root, "--disk", "B,C"}, strings.Fields(c.flags)...))
		if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s in cluster %s: got %v, want %v", c.flags, c.cluster, err, c.want)
		}
	}
}
