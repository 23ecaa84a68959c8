package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// tell puts the cluster into each state that the decoders must handle, and records its responses.
func (c *cluster) tell() {
	c.run("holdfast up --osds 5")
	c.keep("version.txt", c.run("ceph-mon --version"))
	c.fill()
	c.atRest()
	c.copying()
	c.moving()
	c.full()
	c.keys()
}

// fill creates volumes and pools, marks osd.4 out, and remaps one PG manually.
func (c *cluster) fill() {
	c.run("ceph balancer on")
	c.ask("balancer status")
	for _, option := range []string{"osd_min_pg_log_entries", "osd_max_pg_log_entries", "osd_pg_log_trim_min"} {
		c.run("ceph config set osd " + option + " 10") // a longer log would avoid the backfill needed later
	}
	for _, line := range []string{
		"ceph balancer off",
		"holdfast volume create disk --size 1GiB",
		"holdfast volume create files --type cephfs --size 1GiB",
		"holdfast volume snapshot create disk disk-then",
		"holdfast volume clone --from-snapshot disk-then disk-copy",
		"ceph osd erasure-code-profile set two-and-one k=2 m=1 crush-failure-domain=osd",
		"ceph osd pool create coded 8 8 erasure two-and-one",
		"ceph osd pool application enable coded rbd",
		"ceph osd out 4",
		"rados bench -p rbd 5 write -b 65536 --no-cleanup",
	} {
		c.run(line)
	}
	c.keep(file("osd perf", "busy"), c.until("osd perf", `"commit_latency_ms":[1-9]`))
	c.settle()
	c.placeByHand()
	c.settle()
}

// placeByHand moves the first PG of the pool rbd from its last OSD to the OSD that has no copy of it.
func (c *cluster) placeByHand() {
	var list struct {
		PGs []struct {
			ID string `json:"pgid"`
			Up []int  `json:"up"`
		} `json:"pg_stats"`
	}
	c.read(&list, "pg ls-by-pool rbd")
	if c.err != nil {
		return
	}
	pg, free := list.PGs[0], 0+1+2+3 // osd.4 is out
	for _, osd := range pg.Up {
		free -= osd
	}
	c.run(fmt.Sprintf("ceph osd pg-upmap-items %s %d %d", pg.ID, pg.Up[len(pg.Up)-1], free))
}

func (c *cluster) atRest() {
	for _, request := range []string{
		"df", "fs dump", "health", "mgr dump", "mon dump", "osd crush dump", "osd df", "osd dump", "osd map rbd an-object", "osd ok-to-stop 0",
		"osd safe-to-destroy 4", "osd tree", "pg dump", "pg ls-by-pool rbd", "pg stat", "status",
		"fs subvolume ls cephfs --group_name csi",
	} {
		c.ask(request)
	}
	c.keep("balancer-status.off.json", c.answer("balancer status"))
	crush := filepath.Join(c.dir, "crush")
	c.run("ceph osd getcrushmap -o", crush)
	c.write("osd-getcrushmap.bin", c.run("cat", crush))
}

// copying mounts the file system, fills a subvolume, and makes the manager clone it.
func (c *cluster) copying() {
	const group = " --group_name csi"
	if c.err == nil {
		c.err = os.Mkdir(c.mount(), 0o755)
	}
	socket := filepath.Join(c.dir, "fuse.asok")
	c.run("ceph-fuse --admin-socket", socket, c.mount())
	c.keep("ceph-fuse-status.json", c.run("ceph --admin-daemon", socket, "status"))
	c.run("ceph fs subvolume create cephfs source 1073741824" + group)
	c.ask("fs subvolume info cephfs source" + group)
	path := strings.TrimSpace(string(c.run("ceph fs subvolume getpath cephfs source" + group)))
	c.run("truncate --size 1000M", filepath.Join(c.mount(), path, "file")) // the copy takes some seconds
	c.run("ceph fs subvolume snapshot create cephfs source then" + group)
	c.ask("fs subvolume snapshot ls cephfs source" + group)
	c.ask("fs subvolume snapshot info cephfs source then" + group)
	c.run("ceph fs subvolume snapshot clone cephfs source then copy --target_group_name csi" + group)
	info, status := "fs subvolume snapshot info cephfs source then"+group, "fs clone status cephfs copy"+group
	c.keep(file(info, "copying"), c.until(info, `"pending_clones"`))
	c.keep(file(status, "copying"), c.until(status, `"in-progress"`))
	c.keep(file(status, ""), c.until(status, `"complete"`))
	c.run("ceph fs subvolume rm cephfs source --retain-snapshots" + group)
	c.keep("fs-subvolume-info.retired.json", c.answer("fs subvolume info cephfs source"+group))
}

// moving records remapped PGs, first with backfill blocked and then with backfill running.
func (c *cluster) moving() {
	flags := []string{"nobackfill", "norecover"}
	for _, flag := range flags {
		c.run("ceph osd set", flag)
	}
	c.run("ceph osd in 4")
	c.until("pg stat", `remapped`)
	c.run("ceph health mute OSDMAP_FLAGS 1h")
	for _, request := range []string{"health", "osd dump", "pg ls-by-pool rbd", "pg stat", "status"} {
		c.keep(file(request, "waiting"), c.answer(request))
	}
	for _, flag := range flags {
		c.run("ceph osd unset", flag)
	}
	for _, request := range []string{"pg stat", "status"} {
		c.keep(file(request, "moving"), c.until(request, `recovering_objects_per_sec`))
	}
	c.settle()
}

// full lowers the ratios until the monitors mark every OSD full.
func (c *cluster) full() {
	for _, line := range []string{
		"ceph osd set-nearfull-ratio 0.001", "ceph osd set-backfillfull-ratio 0.002", "ceph osd set-full-ratio 0.003",
	} {
		c.run(line)
	}
	c.until("health", `"POOL_FULL"`)
	for _, request := range []string{"health", "osd dump", "status"} {
		c.keep(file(request, "full"), c.answer(request))
	}
}

// keys queries users.
func (c *cluster) keys() {
	c.ask("auth get client.hf-csi-node")
	c.ask("auth ls")
	c.ask("auth get-or-create-key client.hf-coordinator")
}
