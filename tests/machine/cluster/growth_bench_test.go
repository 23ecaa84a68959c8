package cluster

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/browser"
)

// readingCommands are the commands that read a running cluster, and pages those of the web page.
const (
	readingCommands = `status; volume list; volume show v1; volume snapshot list; volume snapshot list v1; volume orphans;
		volume why-pending v1; volume adopt list; volume protect v1; backup status;
	 backup list; backup list v1; backup files v1; backup find v1 *; backup target list;
		bucket list; bucket show bucket-1; bucket user list; share list; share user list; share group list; mirror status; ui account list;
		disks list; osd list; pool list; pool show rbd; pool explain rbd; plan list; policy show; nodes list; client list; notify list;
		agent status; coordinator status`
	pages = `. disks storage volume?id=VOLUME plans what-if cluster events help settings shares share?name=s1 backups backup-list?target=usb graphs
		logs buckets accounts`
	// countedPrograms are those that the supervisor may start for a request.
	countedPrograms = "restic radosgw-admin ceph rbd rados smbstatus smbclient lsblk blkid smartctl findmnt"
)

// cost is what one machine spends.
type cost struct{ seconds, cpu, operations, writes, programs float64 }

// growingCluster is a machine whose objects are multiplied, and its peer.
type growingCluster struct {
	*machine
	peer  *machine
	scale int
	rows  []string
	costs map[string][]cost
}

// BenchmarkGrowth measures all that reads, in a cluster of a usual size and in one of ten times that size. HOLDFAST_GROWTH has other
// scales.
func BenchmarkGrowth(b *testing.B) {
	l := newLab(b, 2)
	g := &growingCluster{machine: l.m(1), peer: l.m(2), costs: map[string][]cost{}}
	for name := range strings.FieldsSeq(countedPrograms) {
		if program, err := exec.LookPath(name); err == nil {
			script := fmt.Sprintf("#!/bin/sh\necho %s 2>/dev/null >> %s/programs\nexec %s \"$@\"\n", name, g.home, program)
			g.must("sh", "-c", `printf '%s' "$1" > "$0" && chmod +x "$0"`, filepath.Join(g.bin, name), script)
		}
	}
	g.up("--osds", "1", "--osd-size", "8GiB", "--s3", "--listen", "127.0.0.1:9286")
	g.peer.up("--osds", "1", "--osd-size", "8GiB")
	g.addTarget("usb", filepath.Join(l.dir, "usb"))
	g.linkTo(g.peer)
	g.holdfast("bucket", "user", "create", "ann")
	visitor := newOwner(g.machine, nil)
	visitor.Open(visitor.url + "healthz") // an open page would keep the supervisor busy
	defer g.print()
	for text := range strings.SplitSeq(cmp.Or(os.Getenv("HOLDFAST_GROWTH"), "1,10"), ",") {
		scale, err := strconv.Atoi(text)
		l.must(err)
		g.grow(scale)
		g.measure("backup run (all)", 1, func() { g.holdfast("backup", "run") })
		g.measure("share user add", 1, func() { g.setSharePassword("add", "extra"+text, sharePassword) })
		g.measure("share add", 1, func() { g.holdfast("share", "add", "extra"+text, "--smb", "--write", "u1", "--size", "32MiB") })
		g.measure("share remove", 1, func() { g.holdfast("share", "remove", "extra"+text) })
		for line := range strings.SplitSeq(readingCommands, ";") {
			g.measure(strings.TrimSpace(line), 2, func() {
				if _, stderr, err := g.run(append([]string{"holdfast"}, strings.Fields(line)...)...); strings.Contains(stderr, "error:") {
					b.Errorf("%s: %v\n%s", line, err, stderr) // a warning only changes the exit status
				}
			})
		}
		g.measure("metrics", 2, func() { g.must("curl", "-sf", "http://127.0.0.1:9286/metrics") })
		g.measure("an idle minute", 1, func() { <-time.After(time.Minute) })
		id := g.prints(`"id": "([^"]+)"`, "volume", "show", "v1", "-o", "json")[1]
		for page := range strings.FieldsSeq(pages) {
			g.measure("page "+page, 2, func() {
				const script = "fetch(%q).then(async r => (await r.text(), r.redirected ? 303 : r.status))"
				if status := browser.Evaluate[int](visitor.Browser, fmt.Sprintf(script, strings.Replace(page, "VOLUME", id, 1))); status != 200 {
					b.Errorf("page %s has the status %d", page, status)
				}
			})
		}
	}
}

// grow gives the cluster, for each unit of the scale: 10 volumes with a backup, 30 snapshots, 10 buckets, 5 users of each kind, 3 mirrors,
// 2 shares and 2 accounts.
func (g *growingCluster) grow(scale int) {
	each := func(perUnit int, script string) {
		g.must("sh", "-c", fmt.Sprintf(`seq %d %d | xargs -P4 -I@ sh -ec "$0" > /dev/null`, g.scale*perUnit+1, scale*perUnit), script)
	}
	each(10, "holdfast volume create v@ --size 32MiB; holdfast volume mount v@ /mnt/v@; echo @ > /mnt/v@/file; holdfast volume umount v@")
	each(10, "for s in a b c; do holdfast volume snapshot create v@ v@-$s; done; holdfast bucket create bucket-@ --user ann")
	each(10, "holdfast volume protect v@ --backups daily=30 --to usb")
	g.awaitBackups("a tested backup of each volume", 10*scale, isTested)
	each(5, "holdfast bucket user create u@; echo '"+sharePassword+"' | holdfast share user add u@")
	each(2, "holdfast share add s@ --smb --write u1 --size 32MiB; echo '"+accountPassword+"' | holdfast ui account add a@")
	each(3, "holdfast volume protect v@ --mirror home")
	g.lab.eventually(settleLimit, "all copies are complete", func() (bool, string) {
		complete := slices.DeleteFunc(g.peer.status().Mirrors, func(m statusapi.Mirror) bool { return m.Complete.IsZero() })
		return len(complete) == 3*scale, fmt.Sprint(len(complete), " are")
	})
	g.scale = scale
}

// measure records the mean of some runs. It includes the machine's background work.
func (g *growingCluster) measure(name string, runs float64, do func()) {
	before := g.spent()
	for range int(runs) {
		do()
	}
	after := g.spent()
	if g.costs[name] == nil {
		g.rows = append(g.rows, name)
	}
	g.costs[name] = append(g.costs[name], cost{
		(after.seconds - before.seconds) / runs, (after.cpu - before.cpu) / runs, (after.operations - before.operations) / runs,
		(after.writes - before.writes) / runs, (after.programs - before.programs) / runs,
	})
}

// spent leaves out the CPU time of the command line itself, whose parent is outside of the machine.
func (g *growingCluster) spent() (c cost) {
	const ticks = 100 // in a second
	files, _ := filepath.Glob(g.path("/proc/[0-9]*/stat"))
	for _, file := range files {
		text, _ := os.ReadFile(file) // it may have exited
		if fields := strings.Fields(string(text[strings.LastIndex(string(text), ")")+1:])); len(fields) > 15 {
			for _, field := range fields[11:15] { // its own times, and those of its finished children
				n, _ := strconv.ParseFloat(field, 64)
				c.cpu += n / ticks
			}
		}
	}
	started, _ := os.ReadFile(g.path(g.home + "/programs")) // it appears with the first one
	c.programs, c.seconds = float64(strings.Count(string(started), "\n")), float64(time.Now().UnixMilli())/1000
	var counters struct {
		OSD struct {
			All    float64 `json:"op"`
			Writes float64 `json:"op_w"`
			Both   float64 `json:"op_rw"`
		} `json:"osd"`
	}
	g.lab.must(readCounters(g.path(g.dir+"/run/osd.0.asok"), &counters))
	c.operations, c.writes = counters.OSD.All, counters.OSD.Writes+counters.OSD.Both
	return c
}

func (g *growingCluster) print() {
	fmt.Println("| | seconds | CPU seconds | OSD operations | of these, writes | programs |")
	for _, name := range g.rows {
		var cells [5][]string
		for _, c := range g.costs[name] {
			for i, text := range strings.Fields(fmt.Sprintf("%.2f %.2f %.0f %.0f %.0f", c.seconds, c.cpu, c.operations, c.writes, c.programs)) {
				cells[i] = append(cells[i], text)
			}
		}
		fmt.Print("| ", name)
		for _, cell := range cells {
			fmt.Print(" | ", strings.Join(cell, "; "))
		}
		fmt.Println(" |")
	}
}
