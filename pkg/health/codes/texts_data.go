package codes

func dataTexts() map[Code]Text {
	return map[Code]Text{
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
		BucketDamaged: {
			Meaning:  "The index of a bucket cannot be read, for example because one of its shards is lost.",
			Impact:   "The bucket cannot be listed or backed up. Its objects may still be readable by their names.",
			Diagnose: "`holdfast bucket list` names the bucket.",
			Fix: "Run `holdfast backup restore NAME --as NEW`, and point the clients to the new bucket. Copy the objects that are newer than " +
				"the backup by their keys. Ceph cannot delete the damaged bucket until it has all shards, which are the objects .dir.ID.0, " +
				".dir.ID.1 and so on in the index pool. Add each missing one with `rados -p default.rgw.buckets.index create .dir.ID.N`, and run " +
				"`holdfast bucket delete NAME` at once, because the bucket then looks intact without that shard's objects. Their space is not freed.",
		},
		DataDamaged: {
			Meaning:  "A scrub found copies that differ, or objects without any copy.",
			Impact:   "Some data may be unreadable. The other copies are normally good.",
			Diagnose: "`ceph health detail`; `rados list-inconsistent-obj PGID`.",
			Fix: "If the bad copies have read or checksum errors and the others agree, Holdfast starts the repair within minutes, and " +
				"HF-DATA-REPAIRED names the disk. Otherwise find out which copy is right before you run `ceph pg repair PGID`. For objects " +
				"without a copy, first bring all OSDs back.",
			Verify: "Run `ceph pg deep-scrub PGID`. Afterwards `holdfast status` shows no HF-DATA-DAMAGED.",
		},
		DataRepaired: {
			Meaning:  "A scrub found copies with read or checksum errors on a disk, and Holdfast has started to replace them with good copies.",
			Impact:   "None once HF-DATA-DAMAGED has cleared. A disk that has damaged data often fails soon.",
			Diagnose: "The message names the OSD and its disk. Check the disk's SMART values, and the kernel's log.",
			Fix:      "Replace the disk if it has other symptoms, or if this happens again.",
			Verify:   "The warning clears two hours after the last repair.",
		},
	}
}

func redundancyTexts() map[Code]Text {
	return map[Code]Text{
		NoRedundancy: {
			Meaning:  "Some or all data has one copy, or all its copies are on one physical disk.",
			Impact:   "If the disk with this copy fails, the data is lost.",
			Diagnose: "`holdfast status`; `holdfast pool list` shows the size of each pool.",
			Fix: "If the OSDs are files, move them to disks: `holdfast osd move-to-disks DISK...`. Otherwise add a disk, which adds a copy: " +
				"`holdfast osd prepare DISK`. Without more disks, keep a copy of important data elsewhere.",
			Verify: "`holdfast status` reports the data as safe.",
		},
		CopiesFew: {
			Meaning: "Disks or hosts were added after the pools' replica count was set. The pools could now keep more copies, or spread them over " +
				"more hosts.",
			Impact:   "There is no immediate impact. The pools tolerate fewer failures than the hardware would allow.",
			Diagnose: "`holdfast pool raise` shows the plan, and how much data Ceph copies for it.",
			Fix: "Run `holdfast pool raise --yes`. To keep a pool as it is instead, run `ceph osd pool set POOL nosizechange true`. " +
				"On Kubernetes, approve the plan in the pool's status, or set its `replicated.size`.",
		},
		CopiesShareNode: {
			Meaning:  "Kubernetes runs several portable OSDs on one node, and some data has a copy on more than one of them.",
			Impact:   "If that node fails, this data can be unavailable until the OSDs have moved to other nodes with their volumes.",
			Diagnose: "`kubectl get pods --all-namespaces -o wide -l holdfast.io/kind=osd` shows the OSDs' nodes.",
			Fix: "Add or uncordon a node, and the operator moves one of these OSDs. To prevent it, give the pools `failureDomain: zone`, or the " +
				"device set a required podAntiAffinity.",
			Verify: "The CephCluster's status shows no HF-COPIES-SHARE-NODE.",
		},
	}
}

func capacityTexts() map[Code]Text {
	return map[Code]Text{
		PoolNearFull: {
			Meaning:  "An OSD is more than 85 % full, or down to 50 % in small clusters. This affects every pool that has data on the OSD.",
			Impact:   "Writes still work. When the OSD has used another 10 % of its size, they stop for all pools.",
			Diagnose: "`holdfast status -o wide`; `ceph osd df`.",
			Fix: "1. Delete unneeded volumes and snapshots: `holdfast volume delete NAME`. 2. Delete files on RBD volumes, and return their " +
				"space: `holdfast volume reclaim NAME`. 3. If that is not enough, add a disk: `holdfast osd prepare DISK --yes`. " +
				"Do this before the cluster is full: on a full cluster, even deleting a file blocks.",
		},
		ReserveLow: {
			Meaning: "The cluster holds less than 40 GiB, and stops writes only at 95 %. Ceph needs some seconds to notice that an OSD is " +
				"full, and the last 5 % can take less.",
			Impact:   "One fast copy can fill an OSD completely. It then aborts, and an OSD on a disk may not start again.",
			Diagnose: "`holdfast ceph -- osd dump` shows full_ratio.",
			Fix: "Run `holdfast ceph -- config-key set holdfast/reserve on`. The ratios then follow the cluster's size. They are lowered " +
				"within two minutes, unless an OSD would then be nearly full.",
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
		},
		HostFull: {
			Meaning:  "The file system that contains the cluster's directory has almost no free space.",
			Impact:   "OSDs and monitors stop before they lose data. Stored data is intact.",
			Diagnose: "`df -h DIR`; `du -sh DIR/*`.",
			Fix:      "Free some space on this file system now. If daemons have exited, run `holdfast up` afterwards.",
			Verify:   "`holdfast status` shows HEALTH_OK.",
		},
	}
}
