package main

// administration records the responses that describe a cluster's daemons and settings. It then records the responses of a cluster whose
// OSDs are all down.
func (c *cluster) administration() {
	for _, line := range []string{
		"holdfast up --osds 5 --no-csi",
		"ceph osd out 4",
		"ceph config-key set holdfast/example value",
		"ceph config set osd/class:hdd osd_max_backfills 2",
		"ceph fs subvolumegroup create cephfs limited --size 1073741824",
	} {
		c.run(line)
	}
	c.settle()
	for _, request := range []string{
		"auth get-key osd.0", "config dump", "config-key dump holdfast/", "fs ls", "osd ls", "osd stat", "quorum_status", "versions",
		"fs subvolumegroup info cephfs csi",
	} {
		c.ask(request)
	}
	c.keep(file("fs subvolumegroup info", "limited"), c.answer("fs subvolumegroup info cephfs limited"))
	c.run("ceph osd set noup")
	c.run("ceph osd down 0 1 2 3 4")
	c.keep(file("status", "stale"), c.until("status", `"state_name":"stale\+active\+clean"`))
	for _, request := range []string{"health", "osd dump", "osd stat", "osd tree", "pg stat", "versions"} {
		c.keep(file(request, "stale"), c.answer(request))
	}
}

// operations records the request counters of PGs, and a monitor's unfinished requests. Each query of a monitor writes to the audit log,
// and the monitor delays that write.
func (c *cluster) operations() {
	c.run("holdfast up --osds 1 --no-csi")
	c.keep(file("pg ls", ""), c.until("pg ls", `"num_read":[1-9]\d*,"num_read_kb":\d+,"num_write":[1-9]`))
	c.run("ceph tell mon.a config set paxos_propose_interval 3")
	c.run("ceph tell mon.a config set paxos_min_wait 3")
	c.keep(file("ops", ""), c.until("tell mon.a ops", `"description":\s*"log\(`))
}
