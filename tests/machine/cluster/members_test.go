package cluster

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// prints runs a holdfast subcommand that must succeed and print a match of the pattern. It returns the match and its groups.
func (m *machine) prints(pattern string, args ...string) []string {
	m.lab.t.Helper()
	stdout, stderr, err := m.run(append([]string{"holdfast"}, args...)...)
	found := regexp.MustCompile(pattern).FindStringSubmatch(stdout + stderr)
	if err != nil || found == nil {
		m.lab.t.Fatalf("%s: holdfast %q did not print %q: %v\n%s%s", m.name, args, pattern, err, stdout, stderr)
	}
	m.lab.t.Logf("%s# holdfast %s\n%s%s", m.name, strings.Join(args, " "), stdout, stderr)
	return found
}

// awaitTaken waits until the status warns of a volume that was taken from the machine.
func (m *machine) awaitTaken(text string) {
	m.lab.t.Helper()
	m.await("a volume "+text, func(s statusapi.Status) bool {
		return slices.ContainsFunc(s.Checks, func(c health.Check) bool {
			return c.Code == string(codes.VolumeDown) && c.Severity == health.Warn && strings.Contains(c.Message, text)
		})
	})
}

// TestTake moves a volume away from a machine without a cable, and then from one that runs.
func TestTake(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	data, other := m1.mount("data", "rbd"), m1.mount("other", "rbd")
	old, untouched := m1.write(data), m1.write(other)
	untouched.stop()
	take := []string{"volume", "mount", "data", data, "--take"}
	dryRun := append(slices.Clone(take), "--dry-run")

	m2.refused("attached on another machine, m1: run `holdfast volume umount data` there", "volume", "mount", "data", data)
	m2.prints("was not mounted on this machine, and is still in use on m1", "volume", "umount", "data")
	m2.refused("WARNING: m1 is still running", take...)
	m2.refused("does not match", append(take, "--token", "wrong")...)
	token := m2.prints(`--token (\S+)`, dryRun...)[1]
	m2.refused("contains files", "volume", "mount", "data", m2.dir, "--take", "--token", token)
	old.awaitProgress(writeLimit)

	m1.cut()
	m2.await("m1 is down", func(s statusapi.Status) bool {
		return s.Machines.Quorum && s.Machines.Find("m1").State == statusapi.MachineDown
	})
	m2.prints("m1 does not respond", dryRun...)
	m2.prints("is mounted at", append(take, "--token", token)...)
	m2.verify(data, old)
	acknowledged, content := old.acknowledged(), m2.must("cat", data+"/"+old.file)
	taker := m2.write(data)

	m1.mend()
	l.eventually(settleLimit, "the writer on m1 fails", func() (bool, string) { return old.err() != nil, "it still runs" })
	if old.acknowledged() != acknowledged {
		t.Fatalf("m1 has acknowledged %d writes after it lost the volume", old.acknowledged()-acknowledged)
	}
	m1.awaitTaken("is now attached on m2")
	m1.holdfast("volume", "snapshot", "create", "data", "after-take") // although its own mount cannot be synced

	m1.off()
	m1.on()
	m1.prints(`"data" is not available at /mnt/data: it was taken from this machine, and is now attached on m2`, "up")
	m1.verify(other, untouched)
	taker.awaitProgress(writeLimit)
	taker.stop()
	m2.holdfast("volume", "umount", "data")
	m1.awaitTaken("may have been changed elsewhere")
	if _, _, err := m1.run("touch", data+"/file"); err == nil {
		t.Error("m1 can write to the mount point of a volume that it has lost")
	}

	m3.verify(m3.mount("data", ""), taker) // a new mount has no cached data
	if m3.must("cat", data+"/"+old.file) != content {
		t.Error("m1 has changed its file after it lost the volume")
	}
	third := m3.write(data)
	m1.holdfast("volume", "umount", "data")
	m1.awaitSettled(3, 3, 1)
	third.awaitProgress(writeLimit)

	m1.refused("does not match", append(take, "--token", token)...)
	m1.holdfast(append(take, "--token", m1.prints(`(?s)WARNING: m3 is still running.*--token (\S+)`, dryRun...)[1])...)
	l.eventually(settleLimit, "the writer on m3 fails", func() (bool, string) { return third.err() != nil, "it still runs" })
	m1.verify(data, third)
	fourth := m1.write(data)
	m3.refused("its old mount at /mnt/data is still here", take...)
	m3.holdfast("volume", "umount", "data")
	fourth.awaitProgress(writeLimit)
	fourth.stop()
}

// TestCommandsOnOtherMachines uses volumes, disks and buckets from a machine that does not have them. A machine that joined later
// reports the failure of another one on its page and in a message.
func TestCommandsOnOtherMachines(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m2, m3 := l.m(1), l.m(2), l.m(3)
	checkVolumesOfOthers(m1, m2, m3)
	checkGateways(m2, m3)
	checkDisksOfOthers(m1, m2)
	messages := m2.receiveMessages()
	m3.off()
	m1.refused("machine m3 does not respond", "osd", "list", "--node", "m3")
	m1.await("m3 is down", func(s statusapi.Status) bool { return s.Machines.Find("m3").State == statusapi.MachineDown })
	m1.refused("machine m3 does not respond", "disks", "wipe", "any", "--node", "m3")
	m2.awaitCode("a message reports m3", codes.MachineDown, "cat", messages)
	m2.awaitCode("the web page reports m3", codes.MachineDown, m2.logIn()...)
}

func checkVolumesOfOthers(m1, m2, m3 *machine) {
	m1.holdfast("volume", "create", "secret", "--size", "320MiB", "--parameter", "encrypted=true")
	w := m1.write(m1.mount("secret", ""))
	w.stop()
	m2.prints(`(?s)OTHER MACHINES.*secret +rbd +320 ?MiB +- +m1 `, "volume", "list")
	m1.prints(`/mnt/secret +- `, "volume", "list")
	m2.prints(`in use on +m1`, "volume", "show", "secret")
	m2.refused("is in use on m1: run `holdfast volume umount secret` there", "volume", "delete", "secret", "--yes")
	m2.refused("m1", "volume", "reclaim", "secret")
	m1.holdfast(strings.Fields(m2.prints(`on m1, run there: holdfast (.*)`, "volume", "expand", "secret", "640MiB")[1])...)
	if size := m1.must("df", "-BM", "--output=size", "/mnt/secret"); !regexp.MustCompile(`[56]\d\dM`).MatchString(size) {
		m1.lab.t.Errorf("the file system has not grown: %s", size)
	}
	m1.holdfast("volume", "umount", "secret")
	m2.verify(m2.mount("secret", ""), w)

	if stdout, stderr, err := m3.runInput("another long passphrase", "holdfast", "volume", "change-passphrase"); err != nil {
		m3.lab.t.Fatalf("change the passphrase: %v\n%s%s", err, stdout, stderr)
	}
	m2.holdfast("volume", "umount", "secret")
	for _, m := range []*machine{m1, m2} {
		m.verify(m.mount("secret", ""), w)
		m.holdfast("volume", "umount", "secret")
	}
	m3.holdfast("volume", "delete", "secret", "--yes")
}

func checkGateways(first, second *machine) {
	l := first.lab
	first.up("--s3")
	type copies struct {
		Size    int `json:"size"`
		MinSize int `json:"min_size"`
		Rule    int `json:"crush_rule"`
	}
	var pools []struct {
		copies
		Name string                       `json:"pool_name"`
		Tags map[string]map[string]string `json:"application_metadata"`
	}
	l.must(json.Unmarshal([]byte(first.ceph("osd", "pool", "ls", "detail", "-f", "json")), &pools))
	byName := map[string]copies{}
	for _, p := range pools {
		byName[p.Name] = p.copies
	}
	for _, p := range pools {
		if strings.Contains(p.Name, ".rgw.") && (p.copies != byName["rbd"] || p.Tags["rgw"]["holdfast_copies"] != "3/2") {
			l.t.Errorf("pool %+v differs from pool rbd, which has %+v", p, byName["rbd"])
		}
	}
	if byName["default.rgw.buckets.data"].Size != 3 {
		l.t.Errorf("the pools are %+v", pools)
	}
	first.holdfast("bucket", "user", "create", "family")
	first.holdfast("bucket", "create", "holidays")
	second.up("--s3")
	second.prints("holidays", "bucket", "list")
	second.holdfast("bucket", "create", "letters")
	first.prints("letters", "bucket", "list")
	first.awaitSettled(3, 3, 1)
}

func checkDisksOfOthers(here, there *machine) {
	disk, node := there.disk("2GiB"), "--node="+there.name
	there.must("mkfs.ext4", "-q", disk)
	there.startAgentFor(disk, " up ")
	here.refused(`no machine named "m9"`, "osd", "list", "--node", "m9")
	here.refused("--health does not work with --node", "disks", "list", node, "--health")
	here.prints(`\d+ disks?, \d+ free`, "disks", "list", node, "--all")
	here.prints(`(?m)^1 +up `, "osd", "list", node)
	here.prints("already running", "osd", "activate", node)
	here.refused("is not free: ext4", "osd", "prepare", disk, node)
	here.refused("`holdfast disks list --node m2 --all` shows", "disks", "wipe", "absent", node)
	token := regexp.MustCompile(`--node m2 --token '(.*)'`).FindStringSubmatch(here.holdfast("disks", "wipe", disk, node, "--dry-run"))
	if token == nil {
		here.lab.t.Fatal("the preview of the wipe has no token")
	}
	here.holdfast("disks", "wipe", disk, node, "--token", token[1])
	here.prints("is done", "osd", "prepare", disk, node, "--yes")
	there.prints(`(?m)^3 +up `, "osd", "list")
	here.refused("nothing was done", "osd", "remove", "3", node)
	here.refused("osd.3 is on m2: repeat the command with --node m2", "osd", "remove", "3")
}
