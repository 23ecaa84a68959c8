package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func (m *machine) connectMirror(office *machine) {
	m.lab.t.Helper()
	var invitation struct{ Token string }
	m.lab.must(json.Unmarshal([]byte(office.holdfast("mirror", "invite", "home", "--space", "1GiB", "-o", "json")), &invitation))
	_, _, err := m.runInput(invitation.Token, "holdfast", "mirror", "connect", "office")
	m.lab.must(err)
}

func (m *machine) awaitMirrorStatus(text string) {
	m.lab.t.Helper()
	m.lab.eventually(2*time.Minute, "the mirrors' status has "+text, func() (bool, string) {
		status := m.holdfast("mirror", "status", "-o", "json")
		return strings.Contains(status, text), status
	})
}

// attach maps an RBD volume to /dev/rbd0, or mounts a CephFS volume at /mnt, with the kernel's client.
func (g *guest) attach(m *machine, volume string) (detach func()) {
	m.lab.t.Helper()
	var v csiclient.Volume
	m.lab.must(json.Unmarshal([]byte(m.holdfast("volume", "show", volume, "-o", "json")), &v))
	address := regexp.MustCompile(`v2:([\d.:]+)`).FindStringSubmatch(m.ceph("mon", "dump"))[1]
	options := "ms_mode=secure,name=admin,secret=" + strings.TrimSpace(m.ceph("auth", "get-key", "client.admin"))
	if path := v.Context["subvolumePath"]; path != "" {
		g.must(fmt.Sprintf("mount -i -t ceph %s:%s /mnt -o %s", address, path, options))
		return func() { g.must("umount /mnt") }
	}
	g.must(fmt.Sprintf("echo '%s %s %s %s -' > /sys/bus/rbd/add_single_major", address, options, v.Context["pool"], v.Context["image"]))
	return func() { g.await("echo 0 > /sys/bus/rbd/remove_single_major") }
}

// kernelWritesScript writes, discards and zeroes extents and whole objects, until a file exists.
const kernelWritesScript = `rm -f /run/stop; python3 - <<'END' && echo finished
import fcntl, mmap, os, random, struct
draw, disk, unit = random.Random(%d), os.open("/dev/rbd0", os.O_RDWR | os.O_DIRECT), 4 << 20
size, i = os.lseek(disk, 0, os.SEEK_END), 0
while (i := i + 1) < 64 or not os.path.exists("/run/stop"):
    length = draw.randint(1, 600) * 512
    offset = draw.randint(0, (size - length) // 512) * 512
    if i %% 16 == 15:
        offset, length = offset // unit * unit, unit
    if i %% 4 == 3:
        fcntl.ioctl(disk, draw.choice((0x1277, 0x127f)), struct.pack("QQ", offset, length)) # BLKDISCARD, BLKZEROOUT
    else:
        with mmap.mmap(-1, length) as data:
            data.write(draw.randbytes(length)); os.pwrite(disk, data, offset)
os.fsync(disk)
END`

// TestMirrorsWithKernelClients takes its snapshots while krbd and the kernel's CephFS client have the volumes.
func TestMirrorsWithKernelClients(t *testing.T) {
	l := newLab(t, 2)
	home, office := l.m(1), l.m(2)
	home.up("--osds", "1", "--ceph-addr", home.address)
	office.up("--osds", "1", "--ceph-addr", office.address)
	home.connectMirror(office)
	g, seed := home.bootGuest("rbd", "ceph", "gcm"), tier.Seed(t, "HOLDFAST_MIRROR_SEED")
	g.mirrorFiles(home, office)
	home.holdfast("volume", "create", "plain", "--block", "--size", "64MiB")
	g.mirrorBlocks(home, office, "plain", seed)
	home.holdfast("volume", "clone", "plain", "clone")
	g.mirrorBlocks(home, office, "clone", seed+1)
}

// mirrorBlocks moves a volume to the second machine and back.
func (g *guest) mirrorBlocks(home, office *machine, volume string, seed uint64) {
	const checksum = "dd if=/dev/rbd0 iflag=direct bs=4M status=none | sha256sum"
	home.holdfast("volume", "protect", volume, "--mirror", "office")
	for i, way := range [][2]*machine{{home, office}, {office, home}} {
		from, to := way[0], way[1]
		detach := g.attach(from, volume)
		writes := g.start(fmt.Sprintf(kernelWritesScript, 2*seed+uint64(i)), io.Discard)
		for range 3 {
			from.holdfast("mirror", "run", volume)
		}
		g.must("touch /run/stop")
		if stdout, stderr, err := writes.wait(); !strings.Contains(stdout, "finished") {
			home.lab.t.Fatalf("the writer has failed: %v\n%s%s", err, stdout, stderr)
		}
		want := g.must(checksum)
		to.refused("in use", "mirror", "promote", volume, "--yes")
		detach()
		to.holdfast("mirror", "promote", volume, "--yes")
		detach = g.attach(to, volume)
		if got := g.must(checksum); got != want {
			home.lab.t.Fatalf("volume %s differs on %s", volume, to)
		}
		detach()
	}
}

// mirrorFiles uses no ACLs, because Debian builds the guest's CephFS client without them.
func (g *guest) mirrorFiles(home, office *machine) {
	const describe = `cd /mnt; find . -printf '%p %y %m %U %n %Ts\n' | sort; find . -type f | sort | xargs sha256sum; getfattr -d team/plan`
	home.holdfast("volume", "create", "files", "--type", "cephfs", "--size", "64MiB")
	home.holdfast("volume", "protect", "files", "--mirror", "office")
	detach := g.attach(home, "files")
	g.must(`cd /mnt; mkdir -m 700 team; head -c 5000000 /dev/urandom > team/plan; echo 1 > team/old; ln team/plan link
		setfattr -n user.colour -v red team/plan`)
	home.holdfast("mirror", "run", "files")
	// The changes are still in the kernel's cache when the snapshot is taken.
	want := g.must(`cd /mnt; touch -r team/plan /run/time; echo changed | dd of=team/plan bs=1M seek=4 conv=notrunc status=none
		touch -r /run/time team/plan; chown 5 team/old; echo 2 >> team/old; setfattr -n user.colour -v blue team/plan
		echo new > team/new; ` + describe)
	var sent statusapi.Mirror
	home.lab.must(json.Unmarshal([]byte(home.holdfast("mirror", "run", "files", "-o", "json")), &sent))
	office.holdfast("mirror", "promote", "files", "--force", "--yes")
	home.refused("in use", "mirror", "demote", "files", "--yes")
	detach()
	detach = g.attach(office, "files")
	if got := g.must(describe); got != want || !strings.Contains(got, "blue") || sent.LastSent > 1<<20 {
		home.lab.t.Errorf("%s were sent, and the copy has\n%s\nbut its source has\n%s", sent.LastSent, got, want)
	}
	home.awaitMirrorStatus(strconv.Quote(statusapi.MirrorCopy))
	home.refused("in use", "mirror", "promote", "files", "--yes")
	office.holdfast("mirror", "set", "home", "--bandwidth-limit", "64KiB/s")
	g.must("head -c 20000000 /dev/urandom > /mnt/large")
	detach()
	promotion := home.start("", "holdfast", "mirror", "promote", "files", "--yes")
	office.awaitMirrorStatus(`"percent"`)
	detach = g.attach(office, "files")
	want = g.must("echo late > /mnt/team/new; " + describe)
	office.holdfast("mirror", "set", "home", "--bandwidth-limit", "none")
	if _, stderr, err := promotion.wait(); err == nil || !strings.Contains(stderr, "in use") {
		home.lab.t.Fatalf("a promotion has ignored a mount during its last transfer: %v\n%s", err, stderr)
	}
	detach()
	home.holdfast("mirror", "promote", "files", "--yes")
	defer g.attach(home, "files")()
	if got := g.must(describe); got != want {
		home.lab.t.Errorf("after the failback, the volume has\n%s\ninstead of\n%s", got, want)
	}
}
