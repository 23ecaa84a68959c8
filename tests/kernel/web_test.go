package kernel_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/browser"
	"github.com/holdfast-storage/holdfast/tests/harness/port"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kernel"
)

// webScript runs a cluster and its page, and prints a login link whenever the test asks for one.
const webScript = agentTools + `
hostname nas
mount -t tmpfs -o size=4g tmpfs /srv
mkdir /srv/data
hf() { "$DIR/holdfast" --data-dir /srv/data "$@"; }
hf up --no-csi --agent=false --osds 1 --osd-size 1GiB
certs=/srv/data/coordinator
"$DIR/holdfastd" agent --data-dir /srv/data $devices --limit 3MiB/s --min-size 64MiB --certs $certs/agent \
  --coordinators "$(cat $certs/admin/endpoints)" 2>> "$DIR/agent.log" &
for login in 1 2; do
  until [ -e "$DIR/wanted$login" ]; do sleep 0.3; done
  hf ui --listen 10.99.0.2:8470 > "$DIR/link" && mv "$DIR/link" "$DIR/link$login"
done
until [ -e "$DIR/finished" ]; do sleep 0.3; done
hf plan list --all
[ "$(grep -c raid5 /proc/mdstat)" -ge 2 ]
df -m /srv/media
echo SCRIPT-OK
`

func TestAStackIsCreatedAndGrownOnTheWebPage(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	for range 4 {
		b.disk(1150)
	}
	servePage(t, b, webScript, useStackPages)
}

// encryptedScript pulls the disk of an encrypted OSD, and checks the OSD that the page has put in its place. A pool with one copy
// delays the plan, until the test has seen the reason.
const encryptedScript = agentTools + `
hostname nas
mount -t tmpfs -o size=4g tmpfs /srv
mkdir /srv/data
hf() { "$DIR/holdfast" --data-dir /srv/data "$@"; }
export CEPH_CONF=/srv/data/ceph.conf
hf up --no-csi --agent=false --osds 1 --osd-size 2GiB
certs=/srv/data/coordinator
agent() {
  "$DIR/holdfastd" agent --data-dir /srv/data "$@" --min-size 64MiB --certs $certs/agent \
    --coordinators "$(cat $certs/admin/endpoints)" 2>> "$DIR/agent.log" &
  pid=$!
  until hf agent status > /dev/null 2>&1; do sleep 1; done
}
agent $devices
hf osd prepare HF-0001 --encrypt --yes
hf pool raise --yes
ceph config set mon mon_allow_pool_delete true
ceph config set mon mon_allow_pool_size_one true
ceph osd pool create single 16 --autoscale-mode off
ceph osd pool set single size 1 --yes-i-really-mean-it
until ceph pg ls-by-pool single | tail -n +2 | grep '^[0-9]' | not grep -vq 'active+clean '; do sleep 1; done
printf secret | rados -p rbd put letter -
kill $pid
wait $pid || true
pkill -9 -f 'ceph-osd.*(-i|--id) 1( |$)'
while ! dmsetup remove_all || dmsetup ls | grep -v 'No devices'; do sleep 1; done
dd if=/dev/zero of=/dev/ubda bs=1M count=32 conv=fsync
agent --device /dev/ubdb
until [ -e "$DIR/wanted1" ]; do sleep 0.3; done
hf ui --listen 10.99.0.2:8470 > "$DIR/link" && mv "$DIR/link" "$DIR/link1"
until [ -e "$DIR/wanted2" ]; do sleep 0.3; done
ceph osd pool rm single single --yes-i-really-really-mean-it
echo removed > "$DIR/link2"
until [ -e "$DIR/finished" ]; do sleep 0.3; done
dmsetup ls --target crypt | grep -v 'No devices'
ceph osd stat | grep '2 osds: 2 up'
ceph pg stat | not grep -E 'degraded|undersized'
[ "$(rados -p rbd get letter -)" = secret ]
not grep -q 'bluestore block device' /dev/ubdb
echo SCRIPT-OK
`

func TestAnEncryptedOSDIsReplacedOnTheWebPage(t *testing.T) {
	tier.Long(t)
	b := newBench(t)
	b.machine.Modules = append(b.machine.Modules, "dm-crypt")
	b.disk(2048)
	b.disk(2048)
	servePage(t, b, encryptedScript, func(t *testing.T, link func(string) string) {
		page := browser.Start(t)
		page.LogIn(link("1"), true)
		page.Await("Replace disk")
		page.Press("Replace disk")
		page.Press("Plan the replacement")
		page.Await("encrypt the disk")
		page.Type("[name$='HF-0002']", "HF-0002")
		page.Press("Approve and start")
		page.Await("if its device still works, connect it")
		link("2")
		page.Await("Completed")
	})
}

// servePage runs a script in a guest, and lets use visit its page.
func servePage(t *testing.T, b *bench, text string, use func(t *testing.T, link func(string) string)) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	network, err := kernel.NewNetwork(ctx, fmt.Sprint("hfweb", os.Getpid()), "10.99.0.1/24")
	if err != nil {
		t.Fatal(err)
	}
	defer network.Close()
	b.machine.Network, b.machine.Address, b.machine.Memory = network, "10.99.0.2/24", 2048
	b.programsFor(ctx)
	script := filepath.Join(b.dir, "script")
	touch(t, script, text)
	guest, err := b.machine.Boot(ctx, "s", []string{"/bin/bash", script}, []string{"DIR=" + b.dir, "DM_DISABLE_UDEV=1"})
	if err != nil {
		t.Fatal(err)
	}
	defer guest.Stop()
	address, socket := port.Free(t), filepath.Join(t.TempDir(), "page")
	_, number, _ := strings.Cut(address, ":")
	for _, forwarder := range []*exec.Cmd{
		network.Command(ctx, "socat", "UNIX-LISTEN:"+socket+",fork", "TCP:10.99.0.2:8470"),
		exec.CommandContext(ctx, "socat", "TCP-LISTEN:"+number+",bind=127.0.0.1,fork", "UNIX-CONNECT:"+socket),
	} {
		if err := forwarder.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _, _ = forwarder.Process.Kill(), forwarder.Wait() }()
	}
	link := func(n string) string {
		touch(t, filepath.Join(b.dir, "wanted"+n), "")
		var text []byte
		if err := wait.Until(ctx, time.Second, func() (bool, error) {
			select {
			case <-guest.Ended():
				return false, fmt.Errorf("the guest stopped:\n%s", guest.Output())
			default:
			}
			text, _ = os.ReadFile(filepath.Join(b.dir, "link"+n))
			return len(text) > 0, nil
		}); err != nil {
			t.Fatal(err)
		}
		return strings.Replace(strings.TrimSpace(string(text)), "10.99.0.2:8470", address, 1)
	}
	use(t, link)
	touch(t, filepath.Join(b.dir, "finished"), "")
	if output, code, err := guest.Wait(ctx); err != nil || code != 0 || !strings.Contains(output, "SCRIPT-OK") {
		t.Fatalf("exit code %d, %v\n%s", code, err, output)
	}
}

func touch(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func useStackPages(t *testing.T, link func(string) string) {
	page := browser.Start(t)
	page.LogIn(link("1"), true)
	page.Press("Disks")
	page.Press("HF-0001")
	page.Press("Locate this disk")
	page.Await("activity light flashes")
	page.Type("form:has([value=plan-stack]) [name=name]", "media")
	browser.Evaluate[bool](page, `document.querySelector("[type=checkbox][value$='HF-0002']").checked = true`)
	page.Press("Plan the stack")
	page.Type("[name$='HF-0001']", "HF-0001")
	page.Type("[name$='HF-0002']", "0002")
	page.Press("Approve and start")
	page.Await("Completed")

	growByDisk(page, "HF-0003", "HF-0001")
	page.Press("Pause")
	page.Await("Paused")
	page.Press("Resume")
	page.Await("Completed")

	page = browser.Start(t)
	page.DisableScript()
	page.LogIn(link("2"), false)
	growByDisk(page, "HF-0004", "HF-0003")
	page.AwaitReloading("Completed")
	page.Press("Storage")
	page.AwaitReloading("RAID 5, 4 disks")
}

// growByDisk types a wrong serial number first.
func growByDisk(page *browser.Browser, serial, wrong string) {
	page.Press("Disks")
	page.Press(serial)
	page.Press("Plan the growth")
	page.Await("Before")
	page.Type("[name^=typed]", wrong)
	page.Press("Approve and start")
	page.Await("nothing was approved")
	page.Await("Waiting for your approval")
	page.Type("[name^=typed]", serial)
	page.Press("Approve and start")
	page.Await("The plan was approved")
}
