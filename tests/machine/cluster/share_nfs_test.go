package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// nfsPause is the aim for how long an NFS client waits after a failure.
const nfsPause = time.Minute

func TestSharesWithKernelClients(t *testing.T) {
	l := newLab(t, 2)
	nas, g := l.m(1), l.m(2).bootGuest()
	nas.up("--osds", "1")
	g.mountAsPrinted(nas.holdfast("share", "add", "media", "--nfs", "--allow", labNetwork, "--size", "1GiB"))
	w := g.write("/mnt/media")
	server := nas.must("pgrep", "ganesha")
	checkNFSFiles(nas, g)
	checkNFSAccess(nas, g)
	checkBothProtocols(nas, g)
	l.continues("changes of other exports", w, 0)
	if nas.must("pgrep", "ganesha") != server {
		t.Error("the server was restarted")
	}
	nas.must("pkill", "-KILL", "ganesha")
	l.continues("a killed server", w, nfsPause)
	nas.awaitShares("available")
	nas.holdfast("down")
	nas.up()
	l.continues("down and up", w, nfsPause)
	nas.awaitShares("available")
	nas.off()
	nas.on()
	nas.up()
	l.continues("a power cut", w, nfsPause)
	nas.awaitShares("available")
	nas.ceph("tell", "mds.cephfs:0", "client", "evict", "client_metadata.entity_id=hf-share-1-nfs")
	l.eventually(settleLimit, "writes work after an eviction", func() (bool, string) {
		out, ok := g.try("dd if=/dev/zero of=/mnt/media/new count=1 conv=fsync")
		return ok, out
	})
	nas.verify(nas.mount("media", ""), w)
}

func checkNFSFiles(nas *machine, g *guest) {
	g.must("cd /mnt/media; echo old > file; head -c 20M /dev/urandom > /tmp/large; cp /tmp/large large; sync file large")
	nas.holdfast("volume", "snapshot", "create", "media", "monday")
	const script = `cd /mnt/media; echo new > file; echo 3 > /proc/sys/vm/drop_caches; cmp /tmp/large large
cat .snap/*/file; stat -c %u:%g file; df --output=size . | tail -1`
	if got := strings.Fields(g.must(script)); !slices.Equal(got, []string{"old", "65534:65534", "1048576"}) {
		nas.lab.t.Errorf("the previous version, the owner and the size are %q", got)
	}
	if list := nas.awaitShares("available"); !slices.Equal(list.Shares[0].Clients, []string{guestAddress}) {
		nas.lab.t.Errorf("the list is %+v", list)
	}
}

func checkNFSAccess(nas *machine, g *guest) {
	add := func(flags ...string) string {
		return nas.holdfast(append([]string{"share", "add", "음악", "--nfs", "--size", "16MiB"}, flags...)...)
	}
	add("--allow", "192.0.2.0/24,fd00::/64,fd01::1,"+nas.lab.m(2).address)
	g.fails("mount --mkdir -t nfs -o vers=4.1 "+nas.address+":/음악 /mnt/other", unix.ENOENT)
	g.mountAsPrinted(add("--allow", guestAddress, "--no-root-squash"))
	g.must("touch /mnt/음악/file; chown 7:7 /mnt/음악/file")
	g.fails("dd if=/dev/zero of=/mnt/음악/large bs=1M count=64 conv=fsync", unix.EDQUOT)
	nas.awaitCheck(codes.VolumeFull, true)
	add("--allow", guestAddress, "--read-only")
	g.fails("mkdir /mnt/음악/new", unix.EROFS)
	nas.refused("--force", "share", "remove", "음악")
	nas.holdfast("share", "remove", "음악", "--force")
	g.fails("mkdir /mnt/음악/new", unix.ESTALE)
}

func checkBothProtocols(nas *machine, g *guest) {
	nas.setSharePassword("add", "ann", sharePassword)
	g.mountAsPrinted(nas.holdfast("share", "add", "photos", "--smb", "--write", "ann", "--size", "1GiB"))
	nas.holdfast("share", "add", "photos", "--nfs", "--allow", labNetwork, "--read-only")
	g.must(`cp -p /tmp/large /mnt/photos/사진; mount --mkdir -t nfs -o vers=4.1 ` + nas.address + `:/photos /mnt/other
cmp /tmp/large /mnt/other/사진; umount /mnt/other`)
	nas.holdfast("share", "remove", "photos", "--nfs", "--force")
	g.must("echo 3 > /proc/sys/vm/drop_caches; cmp /tmp/large /mnt/photos/사진; umount /mnt/photos")
}
