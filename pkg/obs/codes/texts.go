package codes

import (
	"maps"
)

func texts() map[Code]Text {
	all := storageTexts()
	maps.Copy(all, backupTexts())
	return all
}

func storageTexts() map[Code]Text {
	return map[Code]Text{
		ClusterDown: {
			Meaning:  "No daemon of the cluster in this directory is running on this machine.",
			Impact:   "Volumes cannot be used here. The data stays on disk. The cluster's other machines, if any, may still be working.",
			Diagnose: "`holdfast status`. The end of DIR/log/holdfastd.log shows when and why the cluster stopped.",
			Fix:      "`holdfast up --data-dir DIR`",
			Verify:   "`holdfast status` shows HEALTH_OK.",
		},
		SupervisorDown: {
			Meaning:  "Ceph's daemons are running, but the supervisor that restarts them is not.",
			Impact:   "Volumes work. If a daemon dies now, nothing restarts it, and `holdfast status` shows old values.",
			Diagnose: "The end of DIR/log/holdfastd.log shows why the supervisor exited.",
			Fix: "`holdfast up --data-dir DIR` starts a new supervisor. It takes over the running daemons and interrupts nothing. " +
				"`holdfast watchdog` and its systemd unit do that automatically.",
			Verify: "`holdfast status` shows the cluster as up.",
		},
		ShareDown: {
			Meaning: "The server of an SMB or NFS share does not respond, is starting, or cannot be checked.",
			Impact:  "The share's clients wait or get errors. The volume's data is unchanged.",
			Diagnose: "`holdfast share list -o wide` shows the reason and the machine that serves the shares. The servers' messages are in " +
				"DIR/log/shares.out there. On Kubernetes, run `kubectl get shares.holdfast.io --all-namespaces`.",
			Fix: "Fix the cause in the message; the servers are restarted automatically. If their machine is down, start it, or let " +
				"another one take over with `holdfast share address`. On Kubernetes, they always move.",
			Verify: "The same command shows the share as available.",
		},
		UpIncomplete: {
			Meaning:  "The supervisor runs, but one step of starting the cluster fails. The supervisor repeats the step every 15 s.",
			Impact:   "The remaining startup steps have not run, so the CSI services may not be running.",
			Diagnose: "The status message shows which step failed and which log to read.",
			Fix:      "Fix the cause shown in the status message. If this does not help, run `holdfast down` and then `holdfast up`.",
			Verify:   "`holdfast status` shows the cluster as up and no HF-UP-INCOMPLETE.",
		},
		MonUnreachable: {
			Meaning: "The monitors do not respond. Either none is running, or too few are running for a quorum, or the machine is overloaded.",
			Impact: "The state of the cluster is unknown, and `holdfast status` shows old values. New volumes cannot be created. " +
				"Mounted volumes may work for a while.",
			Diagnose: "`holdfast status` lists the daemons. DIR/log/mon.a.log is the log of the first monitor.",
			Fix:      "If a restart is in progress, wait for it. If a monitor keeps exiting, its log names the reason, which is often a full disk.",
			Verify:   "`holdfast status` shows values that are less than ten seconds old.",
		},
		MetricsSilent: {
			Meaning: "Prometheus gets no metrics from a process of Holdfast. Only Prometheus can notice this, so `holdfast status` never " +
				"shows this code.",
			Impact: "While the metrics are missing, other problems on that machine raise no alerts. If the machine or the cluster is down, " +
				"its volumes cannot be used.",
			Diagnose: "The alert's `instance` label shows the address. On that machine, run `holdfast status`. The Targets page of Prometheus " +
				"shows the error of the last attempt.",
			Fix: "If the machine is down, start it. If the cluster is down, run `holdfast up`. If both are up, check the address and the " +
				"certificate in Prometheus' configuration.",
			Verify: "The Targets page of Prometheus shows the process as up.",
		},
		NotifyFailing: {
			Meaning: "Messages or heartbeats cannot be delivered to a notification target, its mail server refuses a recipient, or its " +
				"settings are unusable.",
			Impact: "The data is not affected, but the recipients are not notified of new problems. The newest 40 messages stay queued, and " +
				"delivery is retried at least every 15 minutes. Mail to a permanently refused recipient is not retried.",
			Diagnose: "`holdfast notify list` shows the last error. `holdfast notify test NAME` tries again at once.",
			Fix: "Repair the mail server or the receiver, or correct the target with `holdfast notify add NAME --replace`. On Kubernetes, " +
				"correct spec.notifications of the CephCluster, or the target's Secret.",
			Verify: "`holdfast notify test NAME` succeeds, and `holdfast notify list` shows no queued messages.",
		},
		MonDown: {
			Meaning:  "One monitor is missing. The others still have a majority.",
			Impact:   "There is no impact yet. If one more monitor fails, the cluster stops.",
			Diagnose: "`holdfast status`; DIR/log/mon.X.log.",
			Fix:      "The supervisor restarts the monitor. If the monitor keeps exiting, its log names the reason.",
			Verify:   "`holdfast status` shows no HF-MON-DOWN.",
		},
		MgrDown: {
			Meaning:  "No manager daemon is active.",
			Impact:   "Reads and writes work. CephFS volumes cannot be created or deleted, and statistics do not change.",
			Diagnose: "`holdfast status`; DIR/log/mgr.x.log.",
			Fix:      "The supervisor restarts the manager within seconds. If the manager keeps exiting, its log names the reason.",
			Verify:   "`holdfast status` shows no HF-MGR-DOWN.",
		},
		MDSDown: {
			Meaning: "The metadata server of CephFS is not active, the file system is damaged or missing, or it has fewer servers " +
				"than its max_mds.",
			Impact:   "CephFS volumes hang until a server is active again. RBD volumes work.",
			Diagnose: "`ceph fs status`; DIR/log/mds.a.log.",
			Fix: "A restart takes a few seconds. If you have run `ceph fs fail`, undo it with `ceph fs set NAME joinable true`. " +
				"If the file system is damaged, run `ceph tell mds.a damage ls`, and read Ceph's page on " +
				"disaster recovery before you repair anything.",
			Verify: "`holdfast status` shows no HF-MDS-DOWN.",
		},
		OSDDown: {
			Meaning: "At least one OSD is not running, or does not respond to the other OSDs.",
			Impact: "The copies on this OSD are missing, so the data has less redundancy. Writes stop for data that has fewer copies left " +
				"than min_size.",
			Diagnose: "`holdfast status` lists the OSDs and their restarts. Also see DIR/log/osd.N.log, and `dmesg` for disk errors.",
			Fix: "The supervisor restarts the OSD. If the OSD keeps exiting, check the free space on the host's file system and the health " +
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
		WritesStalled: {
			Meaning: "A small test write has not completed for 15 seconds, although Ceph reports no cause. " +
				"Ceph cannot notice that all its OSDs hang, because it relies on OSDs to report each other's failures.",
			Impact: "Programs that use volumes or buckets wait, or get I/O errors.",
			Diagnose: "`ps -o pid,stat,cmd -C ceph-osd` shows stopped (T) and blocked (D) OSDs. `dmesg` shows disks that hang. " +
				"`ceph osd dump` shows the flag pausewr.",
			Fix: "Repair the disk or controller that hangs. Resume stopped OSDs with `kill -CONT PID`, or use `kill -9 PID`: " +
				"killed OSDs are restarted automatically. If the cluster is paused, run `ceph osd unpause`.",
			Verify: "`holdfast status` reports that writes work.",
		},
		DataUnknown: {
			Meaning: "There is no current report on some placement groups, so Holdfast cannot determine whether their data is safe.",
			Impact: "This is harmless for a few seconds after startup or after a pool was created. If it lasts longer, the data of these " +
				"placement groups is probably unavailable.",
			Diagnose: "`holdfast status` shows which daemons run. `ceph pg dump_stuck stale` lists the placement groups and their last OSDs.",
			Fix:      "Start the Ceph manager and the OSDs of the affected placement groups.",
			Verify:   "`holdfast status` no longer reports the data as unknown.",
		},
		VolumeDown: {
			Meaning:  "A volume that `holdfast volume mount` mounted on this machine is not mounted, or its mount does not work.",
			Impact:   "Programs get errors at the mount point. The data that the volume had stored is unchanged.",
			Diagnose: "`holdfast status` gives the cause. `fuser -vm PATH` lists the processes that use a stale mount. Also see DIR/log/csi.out.",
			Fix: "Stop the processes that use the mount point; the volume is then reattached automatically. If it is not, run " +
				"`holdfast volume mount NAME PATH`. If you no longer need the mount, run `holdfast volume umount NAME`.",
			Verify: "`holdfast volume list` shows the mount point and no fault.",
		},
		VolumeEvicted: {
			Meaning: "Ceph has evicted a machine's client of a CephFS volume, usually because the machine could not reach the others.",
			Impact: "Changes that the client made just before it lost contact may be lost. Holdfast mounts the volume again once no " +
				"process uses the old mount.",
			Diagnose: "`holdfast status` gives the time. Check the logs of the programs that use the volume, and the machine's network.",
			Fix:      "Check the files that were changed at that time. Then repeat `holdfast volume mount NAME PATH` on that machine.",
			Verify:   "`holdfast status` shows no HF-VOLUME-EVICTED.",
		},
		VolumeCached: {
			Meaning: "This machine has mounted a CephFS volume with ceph-fuse, and another machine has mounted it too, or Holdfast " +
				"could not check that.",
			Impact: "A program on this machine may read old data from an open file that another machine is changing, even under a lock. " +
				"Programs that do not share open files are not affected.",
			Diagnose: "`holdfast volume list` shows the other machines.",
			Fix: "If your programs share files in this way, use the kernel's client, or run " +
				"`holdfast ceph config set client fuse_disable_pagecache true`. With that option, reads are slower and a shared mmap fails. " +
				"It applies to files that are opened afterwards.",
			Verify: "Within a minute, `holdfast status` shows no HF-VOLUME-CACHED.",
		},
		VolumeWaits: {
			Meaning: "This machine has mounted a CephFS volume, and another machine does not respond, or the metadata server reports " +
				"waiting requests. CephFS lets a machine cache the files that it uses, and others must wait until it gives them back.",
			Impact: "A program that uses such a file or directory waits until that machine returns, or until Ceph evicts its client. That " +
				"takes one to five minutes. Other files and RBD volumes are not affected by this.",
			Diagnose: "`holdfast volume list` shows which machines have mounted the volume. `ceph health detail` names a client that " +
				"does not respond.",
			Fix:    "Wait, or bring the other machine back.",
			Verify: "`holdfast status` shows no HF-VOLUME-WAITS.",
		},
		MemoryLow: {
			Meaning: "The machine's memory, or the limit of `holdfast up --memory`, does not give each of its OSDs 896 MiB. The OSDs " +
				"therefore start with small fixed caches, so that the machine does not run out of memory. They keep them until they restart.",
			Impact: "The data is as safe as usual, but reads and small writes are slower. On a single machine, an OSD that was down also " +
				"needs longer to recover.",
			Diagnose: "`holdfast status` shows each OSD's share of the memory, or the OSDs that only need a restart.",
			Fix: "Add memory, or give Ceph more of it with `holdfast up --memory SIZE`. Then run `holdfast down` and " +
				"`holdfast up` (docs/guides/settings.md).",
			Verify: "`holdfast status` shows no HF-MEMORY-LOW.",
		},
		VolumeLost: {
			Meaning: "The last search for orphans found a volume or snapshot whose data was removed outside of Holdfast, for example by " +
				"`rbd rm` or with its pool.",
			Impact: "The volume cannot be mounted, or the snapshot cannot be restored. Ceph has no other copy of it.",
			Diagnose: "`holdfast volume orphans` names it, and shows whether its image is only in the trash, or its CephFS file system " +
				"can be recovered.",
			Fix: "Move the image out of the trash with `holdfast rbd -- trash restore POOL/ID`, or recover the file system " +
				"(docs/volumes.md). Otherwise delete the volume or snapshot, and restore a backup.",
			Verify: "Within a minute of `holdfast volume orphans`, `holdfast status` shows no HF-VOLUME-LOST.",
		},
		VolumeNearFull: {
			Meaning:  "A volume that is shared, or mounted on this machine, has less than a tenth of its space or inodes left.",
			Impact:   "Programs that write to the volume will get errors when it is full. Other volumes are not affected.",
			Diagnose: "`holdfast volume list` shows the free space. `du -xsh PATH/*` shows what uses it.",
			Fix:      "Delete files, or run `holdfast volume expand NAME SIZE`. The volume can stay mounted. For a Share, enlarge its claim.",
			Verify:   "`holdfast status` no longer names the volume.",
		},
		VolumeFull: {
			Meaning:  "A volume that is shared, or mounted on this machine, has no space or no inodes left.",
			Impact:   "Writes to the volume fail with \"No space left on device\" or \"Disk quota exceeded\". Other volumes are not affected.",
			Diagnose: "`holdfast volume list` shows the free space. `du -xsh PATH/*` shows what uses it.",
			Fix: "Delete files, or run `holdfast volume expand NAME SIZE`; for a Share, enlarge its claim. Then check the programs " +
				"whose writes have failed.",
			Verify: "`holdfast status` no longer names the volume.",
		},
		AddressLost: {
			Meaning:  "The machine no longer has the IP address on which the cluster of `holdfast up` listens.",
			Impact:   "Volumes and buckets do not work. The stored data is unchanged.",
			Diagnose: "`ip -brief address` lists the machine's addresses. Check the network cable and the DHCP server.",
			Fix:      "Give the machine its old address again, or move the cluster: `holdfast down`, then `holdfast up --ceph-addr NEWADDRESS`.",
			Verify:   "`holdfast status` reports that writes work.",
		},
		MachineRefused: {
			Meaning: "Another machine responds, but one of the two refuses the other's certificate or key. Usually this machine was removed " +
				"while it was off, and the cluster's keys were replaced.",
			Impact:   "This machine cannot take part in the cluster. `holdfast rescue` refuses to run here, because it would start a second one.",
			Diagnose: "`holdfast nodes list` on the other machine shows whether this one is still a member. Compare the clocks too.",
			Fix: "If this machine was removed, run `holdfast down --wipe --force` here, wipe its disks, and join it again. Reinstall its " +
				"system first if a thief had it.",
			Verify: "`holdfast nodes list` shows every machine as up.",
		},
		MachineDown: {
			Meaning:  "A machine of the cluster does not respond, or is in maintenance.",
			Impact:   "Its copies of the data are unavailable. The other lines of `holdfast status` say whether writes continue.",
			Diagnose: "`holdfast nodes list` shows the machines and their ports. Check that machine's power, network and firewall.",
			Fix: "Start the machine and run `holdfast up` there, or end its maintenance with `holdfast nodes maintenance NAME --end`. " +
				"If it is lost, run `holdfast nodes remove NAME`; if the others have no quorum without it, run `holdfast rescue` first.",
			Verify: "`holdfast nodes list` shows every machine as up.",
		},
		UpgradePending: {
			Meaning:  "The machines have different versions of Ceph installed, or some daemons still run an earlier version.",
			Impact:   "None for now. A reboot would start the new version in an order that Ceph may not support.",
			Diagnose: "`holdfast nodes list` shows each machine's version, and `holdfast upgrade --dry-run` the daemons to restart.",
			Fix: "Install the same version of Ceph on all machines, then run `holdfast upgrade` on one of them. " +
				"Before the first `holdfast invite`, run `holdfast down` and `holdfast up` instead.",
			Verify: "`holdfast status` shows no HF-UPGRADE-PENDING.",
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
		CSIDown: {
			Meaning:  "A CSI service should be running, but its socket does not respond.",
			Impact:   "Volumes cannot be created, mounted or unmounted. Mounted volumes work.",
			Diagnose: "DIR/log/csi.out.",
			Fix:      "The supervisor restarts the service. If the service keeps exiting, the log names the reason.",
			Verify:   "`holdfast volume list` works.",
		},
		DataUnavailable: {
			Meaning:  "Some placement groups are not active, because too few of their copies are available.",
			Impact:   "Reads and writes of this data block until the placement groups are active. Blocking does not lose data.",
			Diagnose: "`ceph health detail`; `ceph pg dump_stuck inactive`.",
			Fix:      "Bring the missing OSDs back (see HF-OSD-DOWN). Do not mark an OSD as lost while it may still come back.",
			Verify:   "`holdfast status` shows that writes work.",
		},
		DataDegraded: {
			Meaning:  "Some objects have fewer copies than their pool requires, or have copies that still have to move.",
			Impact:   "All data can be read and written. If an OSD fails now, fewer copies are left.",
			Diagnose: "`ceph -s` shows how much data still has to be copied.",
			Fix:      "Ceph copies the data automatically when the OSDs are up and have enough space.",
			Verify:   "`holdfast status -w` shows all PGs active+clean.",
		},
		DataDamaged: {
			Meaning:  "A scrub found copies that differ, or objects without any copy.",
			Impact:   "Some data may be unreadable. The other copies are normally good.",
			Diagnose: "`ceph health detail`; `rados list-inconsistent-obj PGID`.",
			Fix: "For copies that differ, run `ceph pg repair PGID`. For objects without a copy, first bring all OSDs back. " +
				"Then find the disk that caused the damage.",
			Verify: "Run `ceph pg deep-scrub PGID`. Afterwards `holdfast status` shows no HF-DATA-DAMAGED.",
		},
		OpsSlow: {
			Meaning:  "Some requests to Ceph's daemons take longer than 30 s.",
			Impact:   "Volumes seem to hang.",
			Diagnose: "`ceph health detail` names the daemons. `iostat -x` and `top` show whether a disk or the CPU is overloaded.",
			Fix: "Reduce the load on the disk or the CPU. After an overload, the warning clears automatically. If the same OSD is always slow, " +
				"its disk is failing. If only monitors are named and the age keeps growing, restart them one at a time: delete the pod, or run " +
				"`holdfast down` and `holdfast up` on the machine. With three or more monitors on several machines or on " +
				"Kubernetes, Holdfast does this automatically if the cluster is otherwise healthy.",
			Verify: "`holdfast status` shows no HF-OPS-SLOW.",
		},
		PoolNearFull: {
			Meaning:  "An OSD is more than 85 % full. This affects every pool that has data on the OSD.",
			Impact:   "Writes still work. At 95 %, they stop for all pools.",
			Diagnose: "`holdfast status -o wide`; `ceph osd df`.",
			Fix: "1. Delete unneeded volumes and snapshots: `holdfast volume delete NAME`. 2. Delete files on RBD volumes, and return their " +
				"space: `holdfast volume reclaim NAME`. 3. If that is not enough, add a disk: `holdfast osd prepare DISK --yes`. " +
				"Do this before the cluster is full: on a full cluster, even deleting a file blocks.",
			Verify: "The fullest OSD is less than 85 % full.",
		},
		PoolFull: {
			Meaning: "A pool or an OSD is full.",
			Impact: "Writes fail or block. Reads work, and volumes can be deleted. Deleting a file and trimming a file system are writes, " +
				"so they block too.",
			Diagnose: "`ceph df`; `ceph osd df`. If `ceph health detail` reports that a pool has run out of quota, raise the quota: " +
				"`ceph osd pool set-quota`.",
			Fix: "1. Delete unneeded volumes and snapshots: `holdfast volume delete NAME`. 2. If you need all volumes, delete files on an RBD " +
				"volume; `rm` will hang until the next step. 3. In another terminal, run `holdfast volume reclaim NAME --full`. This allows writes " +
				"for a while so that `rm` finishes, then reclaims the space and restores the full ratio. 4. If an OSD is too full for that, or " +
				"nothing can be deleted, add a disk: `holdfast osd prepare DISK --yes`.",
			Verify: "`holdfast status` shows that writes work.",
		},
		HostNearFull: {
			Meaning: "The file system that contains the cluster's directory has little free space. " +
				"The OSDs' files and the logs are stored there and keep growing.",
			Impact:   "There is no impact yet. When no space is left, the OSDs stop.",
			Diagnose: "`df -h DIR`; `du -sh DIR/*`.",
			Fix:      "Free some space on this file system. Files that do not belong to the cluster also use this space.",
			Verify:   "`holdfast status` shows no HF-HOST-NEARFULL.",
		},
		HostFull: {
			Meaning:  "The file system that contains the cluster's directory has almost no free space.",
			Impact:   "OSDs and monitors stop before they lose data. Stored data is intact.",
			Diagnose: "`df -h DIR`; `du -sh DIR/*`.",
			Fix:      "Free some space on this file system now. If daemons have exited, run `holdfast up` afterwards.",
			Verify:   "`holdfast status` shows HEALTH_OK.",
		},
		NoRedundancy: {
			Meaning:  "Some or all data has one copy, or all its copies are on one physical disk.",
			Impact:   "If the disk with this copy fails, the data is lost.",
			Diagnose: "`holdfast status`; `holdfast pool list` shows the size of each pool.",
			Fix: "Add disks to the cluster (`holdfast osd prepare DISK --yes`), then run `holdfast pool raise --yes`. If OSDs are files on one " +
				"disk, remove them afterwards (`holdfast osd remove ID --yes`). Without more disks, keep a copy of important data elsewhere.",
			Verify: "`holdfast status` reports the data as safe.",
		},
		CopiesFew: {
			Meaning: "Disks or hosts were added after the pools' replica count was set. The pools could now keep more copies, or spread them over " +
				"more hosts.",
			Impact:   "There is no immediate impact. The pools tolerate fewer failures than the hardware would allow.",
			Diagnose: "`holdfast pool raise` shows the plan, and how much data Ceph copies for it.",
			Fix: "Run `holdfast pool raise --yes`. To keep a pool as it is instead, run `ceph osd pool set POOL nosizechange true`. " +
				"On Kubernetes, approve the plan in the pool's status, or set its `replicated.size`.",
			Verify: "`holdfast status` shows no HF-COPIES-FEW.",
		},
		CopiesShareNode: {
			Meaning:  "Kubernetes runs several portable OSDs on one node, and some data has a copy on more than one of them.",
			Impact:   "If that node fails, this data can be unavailable until the OSDs have moved to other nodes with their volumes.",
			Diagnose: "`kubectl get pods --all-namespaces -o wide -l holdfast.io/kind=osd` shows the OSDs' nodes.",
			Fix: "Add or uncordon a node, and the operator moves one of these OSDs. To prevent it, give the pools `failureDomain: zone`, or the " +
				"device set a required podAntiAffinity.",
			Verify: "The CephCluster's status shows no HF-COPIES-SHARE-NODE.",
		},
		VolumeOrphans: {
			Meaning: "The last search for orphans found images, subvolumes, snapshots or volume records that no volume needs, or whose creation " +
				"or deletion was never finished.",
			Impact: "Orphans use space. If the creation of a claim's volume is unfinished, the claim stays pending.",
			Diagnose: "`holdfast volume orphans` lists each orphan, the reason, and the effect of deleting it. " +
				"`holdfast volume why-pending NAME` explains why a claim is pending.",
			Fix: "`holdfast volume orphans --delete --dry-run` prints the confirmation token for deleting the orphans. Holdfast checks each " +
				"orphan again before it deletes the orphan. An orphan that a client has open is not deleted; stop the client first.",
			Verify: "`holdfast volume orphans` lists nothing.",
		},
		SecretsNotSaved: {
			Meaning: "You have not confirmed that the last key export, or the password of a backup target, is stored outside of this " +
				"building. This is a reminder, not a fault.",
			Impact:   "After a fire or a theft, the backups cannot be read without their password.",
			Diagnose: "`holdfast keys confirm --dry-run` lists them. `holdfast backup target password NAME` prints a password.",
			Fix:      "Store them elsewhere, for example in a password manager, and run `holdfast keys confirm`.",
			Verify:   "`holdfast status` shows no HF-SECRETS-NOT-SAVED.",
		},
		KeysNotExported: {
			Meaning: "The cluster has encrypted volumes, encrypted OSDs or backup targets whose keys are not in the last `holdfast keys " +
				"export`. This is a reminder, not a fault.",
			Impact: "The keys are in the data directory only. If the system disk dies, this data cannot be decrypted, " +
				"although its disks are intact.",
			Diagnose: "The status message shows what is affected. A new key export is needed after each passphrase change, " +
				"each new encrypted OSD and each `holdfast keys rotate`.",
			Fix: "Run `holdfast keys export FILE`, and store the file on another machine. `holdfast rescue --keys FILE` reads it. On " +
				"Kubernetes, run `kubectl holdfast keys export FILE`, which saves the Secrets.",
			Verify: "`holdfast status` shows no HF-KEYS-NOT-EXPORTED.",
		},
		KeysExposed: {
			Meaning: "A machine was removed with `holdfast nodes remove`, so its system disk may still have the cluster's keys. This is a " +
				"reminder, not a fault.",
			Impact:   "Anybody who has that disk and reaches the cluster's network can read, change and delete all data.",
			Diagnose: "The status message names the machines. Find out where their system disks are.",
			Fix: "If a disk was stolen, sold or returned, run `holdfast keys rotate`. If you have wiped or destroyed it, or keep it in a safe " +
				"place, run `holdfast keys rotate --dismiss`.",
			Verify: "`holdfast status` shows no HF-KEYS-EXPOSED.",
		},
		KeysRotating: {
			Meaning:  "`holdfast keys rotate` has started and has not finished.",
			Impact:   "The old keys may still work. A machine that has missed the rotation cannot use the cluster until it has restarted.",
			Diagnose: "The status message names the reason, such as a machine that is down.",
			Fix:      "Start all machines, or remove those that are lost. If the warning stays, repeat `holdfast keys rotate`.",
			Verify:   "`holdfast status` shows no HF-KEYS-ROTATING.",
		},
		NetworkUnencrypted: {
			Meaning:  "`holdfast network encrypt` has started, but some daemons have not restarted in Ceph's secure mode yet.",
			Impact:   "Anybody on the network can read and change the traffic of these daemons.",
			Diagnose: "The status message names the daemons.",
			Fix:      "Repeat `holdfast network encrypt --yes`.",
			Verify:   "`holdfast status` shows no HF-NETWORK-UNENCRYPTED.",
		},
		KeysMissing: {
			Meaning: "The cluster's keys do not open some encrypted volumes or snapshots. They were encrypted before a `holdfast rescue` that got " +
				"no key export or an outdated one, or before the passphrase file was lost. On Kubernetes, the keys of open encrypted " +
				"OSDs were lost with the monitors: apply a key export, or replace these OSDs before their nodes restart.",
			Impact: "These volumes cannot be mounted. Their data is intact, but a new key export does not contain their passphrase: " +
				"keep the earlier export.",
			Diagnose: "The status message names one of the volumes. It also counts volumes to which you gave a passphrase of their own, " +
				"which still open with that passphrase. To dismiss the message, delete `keys/unverified` in the data directory.",
			Fix: "Run `holdfast down`, then `holdfast rescue --keys FILE --dry-run` with the export from before the loss. Without such an " +
				"export, the data cannot be decrypted: delete the volumes.",
			Verify: "`holdfast status` shows no HF-KEYS-MISSING.",
		},
		DiskFailing: {
			Meaning: "A disk reports that it is failing (SMART), cannot read some of its data, or was removed from its array after errors.",
			Impact: "The data on this disk is in danger. If there are other copies, the storage stack or cluster keeps working, but tolerates " +
				"fewer additional failures.",
			Diagnose: "`holdfast disks list --health`; `smartctl --all DEVICE`; `dmesg`.",
			Fix: "Replace the disk while it still works, and keep it connected during the replacement. Check `holdfast plan list` first: Holdfast " +
				"proposes a plan for an OSD's disk, and for a stack's disk if a large enough disk is free. Otherwise run " +
				"`holdfast osd replace ID DISK` for an OSD, or `holdfast plan grow STACK --step replace:OLD=NEW` for a stack.",
			Verify: "`holdfast agent status` shows no HF-DISK-FAILING.",
		},
		DiskWorn: {
			Meaning: "A disk works but shows signs of wear: it has reallocated bad sectors, is near the end of its rated life, or once had a bad " +
				"SMART value.",
			Impact:   "There is no impact yet. Such disks fail more often than others.",
			Diagnose: "`holdfast disks list --health`; `smartctl --all DEVICE`.",
			Fix:      "Keep a spare disk of at least the same size ready. If the number of reallocated sectors grows, replace the disk.",
			Verify:   "The number of reallocated sectors stays the same for weeks, or the disk is replaced.",
		},
		DiskGone: {
			Meaning:  "A disk of a storage stack is no longer in this machine.",
			Impact:   "If the disk's arrays can survive the loss, they keep running with less protection.",
			Diagnose: "Run `holdfast disks list` and `dmesg`, and check the disk's cable, power and slot.",
			Fix: "Reconnect the disk; its RAID arrays then resync it. If the disk is lost, run `holdfast plan " +
				"grow STACK --step replace:OLD=NEW`.",
			Verify: "`holdfast agent status` shows neither HF-DISK-GONE nor HF-ARRAY-DEGRADED.",
		},
		ArrayDown: {
			Meaning:  "An array of a storage stack is not running, or the agent could not read the state of the arrays.",
			Impact:   "If one array is missing, the stack's volume cannot be used. The data is on the disks and is not modified.",
			Diagnose: "`cat /proc/mdstat`. `holdfast disks list` shows which disks are present.",
			Fix:      "Reconnect the missing disks, then run `holdfast plan activate STACK`.",
			Verify:   "`holdfast agent status` shows no HF-ARRAY-DOWN.",
		},
		ArrayDegraded: {
			Meaning:  "A RAID array is missing a disk, or is resyncing a disk that was missing.",
			Impact:   "All data is available. The array tolerates fewer disk failures; the message shows how many.",
			Diagnose: "`holdfast agent status`; `cat /proc/mdstat`.",
			Fix: "If the array is resyncing, wait. Otherwise reconnect the disk, or replace it: `holdfast plan " +
				"grow STACK --step replace:OLD=NEW`.",
			Verify: "`holdfast agent status` shows no HF-ARRAY-DEGRADED.",
		},
		ArrayMismatch: {
			Meaning: "The last scrub of an array found parity that does not match the data.",
			Impact: "All data is still readable. If a disk fails, the affected blocks may be rebuilt with wrong data. " +
				"md cannot determine which disk has the wrong data.",
			Diagnose: "Check `smartctl --all` for the array's disks, and `dmesg` for disk, cable and memory errors. A power failure during a " +
				"reshape can also cause parity mismatches.",
			Fix: "First find and remove the cause. Then compare your files with a backup, and let md write the parity again: " +
				"`echo repair > /sys/block/mdN/md/sync_action`.",
			Verify: "Run `echo check > /sys/block/mdN/md/sync_action`. When the scrub is done, `holdfast agent status` shows no " +
				"HF-ARRAY-MISMATCH.",
		},
		PlanStopped: {
			Meaning: "An approved plan has stopped at a step, because a program failed or the disks are not in the state that the step needs.",
			Impact: "The storage stack or OSD is only partly changed, and no other plan can be created for it. Its data has the redundancy that " +
				"the plan lists for the failed step.",
			Diagnose: "`holdfast plan list` and the status message show the failed step and the reason. `holdfast disks list` shows the disks.",
			Fix: "Fix the cause shown in the status message, then run `holdfast plan resume ID`. If the plan can never finish, for example " +
				"because the new disk has died, run `holdfast plan abandon ID` and create a new plan.",
			Verify: "`holdfast plan watch ID` shows the plan completed or abandoned.",
		},
		CoordinatorNoLeader: {
			Meaning: "The coordinator that reports this problem knows of no leader. Most coordinators are down or unreachable, or an election is " +
				"in progress.",
			Impact: "No plan can be approved, and no further step starts. The data is not affected, " +
				"and Ceph finishes the data movement that is in progress.",
			Diagnose: "`holdfast coordinator status` shows which coordinators respond. The log of each coordinator shows the reason.",
			Fix: "Start the coordinators that are down, and repair the network between them. If most of them are permanently lost, " +
				"follow docs/coordinators.md.",
			Verify: "`holdfast coordinator status` shows a leader.",
		},
		CoordinatorDown: {
			Meaning: "One coordinator does not respond. The others still have a majority.",
			Impact:  "There is no impact yet. The coordinators lose their quorum if one more of three fails, or two more of five.",
			Diagnose: "`holdfast coordinator status` names the coordinator and the reason. The coordinator's log shows how it exited. " +
				"The exit status 3 means that its disk did not respond.",
			Fix: "Start the coordinator again. If its machine is lost, run `holdfast coordinator remove NAME --yes` and add " +
				"another coordinator.",
			Verify: "`holdfast coordinator status` shows the coordinator as follower or leader.",
		},
		CertificateExpires: {
			Meaning: "A certificate expires soon, or its renewal failed. It can belong to a coordinator, a node's agent, the web page or an S3 " +
				"gateway.",
			Impact: "When a coordinator's certificate has expired, no client can connect to that coordinator. " +
				"When an agent's certificate has expired, the agent cannot receive work or report its state. " +
				"Browsers and S3 clients refuse an expired certificate.",
			Diagnose: "`holdfast coordinator status` shows when each coordinator's certificate expires. On a node, use `holdfast agent status`. " +
				"For the web page and the S3 gateway, use `holdfast ui certificate`.",
			Fix: "For a coordinator or an agent, run `holdfast coordinator certificate DIR --ca ... --role ROLE --name NAME`, where ROLE is " +
				"coordinator or agent. No restart is needed. If the certificate has already expired, you can instead start the process with --join " +
				"and a new token. For the web page or an S3 gateway, `holdfast status` shows what to do.",
			Verify: "`holdfast coordinator status` or `holdfast ui certificate` shows a later expiry date, and the warning clears.",
		},
		BalancerOn: {
			Meaning: "The Ceph manager's balancer is on, although Holdfast's coordinators are responsible for balancing the data.",
			Impact: "The balancer and the coordinators both move placement groups, and undo each other's work. Rebalancing plans stop, because " +
				"the balancer changes the upmaps that they are based on.",
			Diagnose: "`ceph balancer status`. The log of the coordinators shows why they could not switch the balancer off.",
			Fix: "Run `ceph balancer off`. If the coordinators' Ceph user lacks permission to do this, add the capability " +
				"(docs/coordinators.md).",
			Verify: "`holdfast coordinator status` shows that the balancer is off.",
		},
		PlanWaits: {
			Meaning: "The coordinators have paused a plan. The cluster's health is HEALTH_ERR or cannot be read, an OSD is nearly full, " +
				"more copies are missing than the policy allows, or the cluster has changed and the remaining work cannot be planned.",
			Impact:   "No further data moves. The plan continues automatically when the cause is resolved.",
			Diagnose: "`holdfast plan list` names the reason. `holdfast status` and `ceph health detail` show more.",
			Fix: "Start any OSDs that are down, or free some space. If an OSD will not return and is still marked in, run `ceph osd out ID`. " +
				"If the plan itself adds capacity to a nearly full cluster, let it continue by " +
				"muting two checks: `ceph health mute OSD_NEARFULL 1d --sticky` and `ceph health mute POOL_NEARFULL 1d --sticky`. The limit for " +
				"missing copies is max_degraded_percent in the cluster's policy. If the remaining work cannot be planned, fix the cause that " +
				"the reason names, or run `holdfast plan cancel ID` and `holdfast plan abandon ID`.",
			Verify: "`holdfast plan watch ID` shows the plan running.",
		},
		StackDown: {
			Meaning:  "A storage stack of this machine did not start. Too many of its disks are missing, or the present disks lack the newest data.",
			Impact:   "The stack's volume and file system cannot be used. The data is on the disks and is not modified.",
			Diagnose: "`holdfast disks list` shows which disks are present. Also see `cat /proc/mdstat` and `dmesg`.",
			Fix:      "Reconnect the missing disks. Then run `holdfast plan activate NAME`, or restart the agent.",
			Verify:   "`holdfast agent status` shows no HF-STACK-DOWN, and the file system is mounted.",
		},
		KeysOld: {
			Meaning: "The cluster uses or allows keys of the older type (aes). A client with such a key can forge caps (CVE-2025-30156), " +
				"so Ceph 19.2.6 and 20.2.4 warn of these keys. Kernels before Linux 7.0 support no other type.",
			Impact: "The data is not affected. A new cluster deliberately has one key of the older type, that of client.hf-csi-node, so that " +
				"nodes with older kernels can mount volumes.",
			Diagnose: "`ceph health detail` names the keys. `uname -r` shows the kernel of a node.",
			Fix: "To renew the keys of the daemons, run `holdfast down` and then `holdfast up`. On a machine that has run `holdfast invite` " +
				"or `holdfast join`, run `holdfast upgrade` instead. To renew the key of a user, " +
				"run `ceph auth rotate --key-type aes256k client.NAME`, then `holdfast down` and `holdfast up`, and put the new key into the " +
				"Secrets that contain the old one. Renew the key of client.hf-csi-node only when all nodes run Linux 7.0 or newer. " +
				"On Kubernetes, raise spec.security.cephx.daemon.keyGeneration (docs/guides/operator-keys.md).",
			Verify: "`ceph health detail` shows no AUTH_INSECURE_SERVICE_KEY_TYPE.",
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
