package codes

func daemonTexts() map[Code]Text {
	return map[Code]Text{
		MonUnreachable: {
			Meaning: "The monitors do not respond. Either none is running, or too few are running for a quorum, or the machine is overloaded.",
			Impact: "The state of the cluster is unknown, and `holdfast status` shows old values. New volumes cannot be created. " +
				"Mounted volumes may work for a while.",
			Diagnose: "`holdfast status` lists the daemons. DIR/log/mon.a.log is the log of the first monitor.",
			Fix:      "If a restart is in progress, wait for it. If a monitor keeps exiting, its log names the reason, which is often a full disk.",
			Verify:   "`holdfast status` shows values that are less than ten seconds old.",
		},
		MonDown: {
			Meaning:  "One monitor is missing. The others still have a majority.",
			Impact:   "There is no impact yet. If one more monitor fails, the cluster stops.",
			Diagnose: "`holdfast status`; DIR/log/mon.X.log, or the log of the monitor's pod.",
			Fix:      "The monitor is restarted automatically. If the monitor keeps exiting, its log names the reason.",
		},
		MgrDown: {
			Meaning:  "No manager daemon is active.",
			Impact:   "Reads and writes work. CephFS volumes cannot be created or deleted, and statistics do not change.",
			Diagnose: "`holdfast status`; DIR/log/mgr.x.log, or the log of the manager's pod.",
			Fix:      "The manager is restarted automatically. If the manager keeps exiting, its log names the reason.",
		},
		MDSDown: {
			Meaning: "A metadata server of CephFS is not active or does not respond, the file system is damaged, read-only or missing, " +
				"or it has fewer servers than its max_mds.",
			Impact:   "CephFS volumes hang until a server is active again. RBD volumes work.",
			Diagnose: "`ceph fs status`; DIR/log/mds.a.log.",
			Fix: "A restart takes a few seconds. If you have run `ceph fs fail`, undo it with `ceph fs set NAME joinable true`. " +
				"If the file system is damaged, run `ceph tell mds.a damage ls`, and read Ceph's page on " +
				"disaster recovery before you repair anything.",
		},
		DaemonDown: {
			Meaning:  "A daemon has exited and is about to be restarted, or the agent is running but does not respond.",
			Impact:   "A daemon that has exited is unavailable for a few seconds. While the agent hangs, disks are not monitored.",
			Diagnose: "`holdfast status` shows how the daemon exited. Also see DIR/log/NAME.out and DIR/log/NAME.log.",
			Fix:      "The supervisor restarts a daemon that has exited. Kill a hung agent, so that it is restarted too.",
			Verify:   "`holdfast status` shows the daemon running.",
		},
		DaemonCrashloop: {
			Meaning:  "A daemon has exited three times or more within ten minutes.",
			Impact:   "You cannot rely on this daemon. The supervisor waits longer before each restart, up to 30 s.",
			Diagnose: "Read the last lines of DIR/log/NAME.out and DIR/log/NAME.log.",
			Fix: "Fix the cause that the log names: no disk space, no memory (`dmesg | grep -i oom`), a port that is in use, " +
				"or a wrong option.",
			Verify: "The warning clears when the daemon has run for ten minutes.",
		},
		DaemonCrashed: {
			Meaning:  "A Ceph daemon crashed within the last two weeks and left a report.",
			Impact:   "There is no effect at present.",
			Diagnose: "`ceph crash ls`; `ceph crash info ID`.",
			Fix:      "Read the crash report. Then run `ceph crash archive-all` to clear the warning.",
			Verify:   "`ceph crash ls-new` prints nothing.",
		},
	}
}

func osdTexts() map[Code]Text {
	return map[Code]Text{
		OSDDown: {
			Meaning: "At least one OSD is not running, or does not respond to the other OSDs.",
			Impact: "The copies on this OSD are missing, so the data has less redundancy. Writes stop for data that has fewer copies left " +
				"than min_size.",
			Diagnose: "`holdfast status` lists the OSDs and their restarts. Also see DIR/log/osd.N.log, and `dmesg` for disk errors.",
			Fix: "The OSD is restarted automatically. If it keeps exiting, check the free space on the host's file system and the health " +
				"of the disk. If the disk is dead, run `holdfast disks list` and `holdfast osd prepare NEWDISK --yes`. " +
				"When Ceph has copied the data, run `holdfast osd remove ID --yes` for the dead OSD.",
			Verify: "`holdfast status -w` shows all OSDs up and the data redundant.",
		},
		OSDPending: {
			Meaning: "A CephCluster has no OSDs, or its spec requests OSDs that have never started.",
			Impact:  "The cluster has less capacity than requested. A new pool waits if it would have fewer copies without these OSDs.",
			Diagnose: "`kubectl get cephclusters.holdfast.io --all-namespaces -o wide` shows why. `kubectl describe pvc` shows why a claim is " +
				"Pending.",
			Fix:    "Add the missing volume, node or disk, or lower the device set's `count`.",
			Verify: "The CephCluster's status shows no HF-OSD-PENDING.",
		},
		OSDDiverged: {
			Meaning: "An OSD has run in a second copy of the cluster, which formed while `holdfast rescue` could not reach its machine, or " +
				"its history cannot be compared with the cluster's. Holdfast keeps it stopped.",
			Impact:   "Its copies are missing. What was written in the second cluster is only on such OSDs. Starting one would crash the others.",
			Diagnose: "`holdfast status` names the OSD and its machine.",
			Fix: "To save that data, move the disks to a machine that cannot reach the cluster, and run `holdfast rescue` there. Otherwise " +
				"run `holdfast osd remove ID` on its machine, with the token that also wipes the disk, and add the disk with `holdfast osd prepare`.",
			Verify: "`holdfast status -w` shows all OSDs up and the data safe.",
		},
		OSDDiskDead: {
			Meaning: "The disk or the file of an OSD is missing, the file was replaced while the OSD was running, or the disk cannot be read, " +
				"has shrunk or returns only zeros.",
			Impact:   "The copies on this disk are missing. Ceph can rebuild them only if enough other OSDs are available.",
			Diagnose: "`holdfast status` names the disk by its serial number. See `dmesg`, and check the disk's cable, power and slot.",
			Fix: "If the disk was unplugged, plug it in again. Otherwise install a new disk, find it with `holdfast disks list`, and run " +
				"`holdfast osd prepare NEWDISK --yes`. When Ceph has copied the data, run `holdfast osd remove ID --yes` for the dead OSD. " +
				"If an OSD still runs on a deleted file, do not stop it: run `holdfast osd restore-file ID`.",
			Verify: "`holdfast status -w` shows all OSDs up and the data safe.",
		},
		OpsSlow: {
			Meaning:  "Some requests to Ceph's daemons take longer than 30 s.",
			Impact:   "If OSDs or metadata servers are named, volumes seem to hang.",
			Diagnose: "`ceph health detail` names the daemons. `iostat -x` and `top` show whether a disk or the CPU is overloaded.",
			Fix: "If only monitors are named, as can happen after a machine has joined, wait a few minutes: with three or more monitors on " +
				"several machines or on Kubernetes, Holdfast restarts them if the cluster is otherwise healthy. If the age keeps growing, restart " +
				"them one at a time: delete the pod, or run `holdfast down` and `holdfast up` on the machine. For other daemons, reduce the load " +
				"on the disk or the CPU, and the warning clears automatically. If the same OSD is always slow, its disk is failing.",
		},
		CephOther: {
			Meaning: "Ceph reports a health check for which Holdfast has no code of its own. The status message contains the name and text of " +
				"Ceph's check.",
			Impact:   "See Ceph's text.",
			Diagnose: "`ceph health detail`",
			Fix:      "Ceph's documentation describes each check on its page \"Health checks\".",
			Verify:   "`ceph health` shows HEALTH_OK.",
		},
	}
}
