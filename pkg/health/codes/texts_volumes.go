package codes

func mountTexts() map[Code]Text {
	return map[Code]Text{
		VolumeDown: {
			Meaning: "A volume that `holdfast volume mount` mounted on this machine is not mounted, or its mount or that of a PVC " +
				"does not work.",
			Impact:   "Programs get errors at the mount point. The data that the volume had stored is unchanged.",
			Diagnose: "`holdfast status` gives the cause. `fuser -vm PATH` lists the processes that use a stale mount. Also see DIR/log/csi.out.",
			Fix: "Stop the processes that use the mount point; the volume is then reattached automatically. If it is not, run " +
				"`holdfast volume mount NAME PATH`. If you no longer need the mount, run `holdfast volume umount NAME`. " +
				"On Kubernetes, the operator restarts the pods, or the status says why you must delete them.",
			Verify: "`holdfast volume list` shows the mount point and no fault.",
		},
		VolumeEvicted: {
			Meaning: "Ceph has evicted a machine's client of a CephFS volume, usually because the machine could not reach the others.",
			Impact: "Changes that the client made just before it lost contact may be lost. Holdfast mounts the volume again once no " +
				"process uses the old mount.",
			Diagnose: "`holdfast status` gives the time. Check the logs of the programs that use the volume, and the machine's network.",
			Fix: "Check the files that were changed at that time. Then repeat `holdfast volume mount NAME PATH` on that machine. " +
				"On Kubernetes, the operator restarts the pods, and the Events of the PVC have the time.",
		},
		VolumeCached: {
			Meaning: "This machine has mounted a CephFS volume with ceph-fuse and --page-cache, and another machine has mounted it too, or " +
				"Holdfast could not check that.",
			Impact: "A program on this machine may read old data from an open file that another machine is changing, even under a lock. " +
				"Programs that do not share open files are not affected.",
			Diagnose: "`holdfast volume list` shows the other machines.",
			Fix: "If your programs share files in this way, unmount the volume. Mount it again without --page-cache, or under a kernel that " +
				"has the module ceph.",
			Verify: "Within a minute, `holdfast status` shows no HF-VOLUME-CACHED.",
		},
		VolumeOutdated: {
			Meaning: "A volume was mounted by an earlier version. The process that serves the mount still has that version's unsafe settings.",
			Impact: "With ceph-fuse, a program may read old data. With RBD in user space, an outage of two minutes shuts the file system " +
				"down, and its unsynced writes are lost.",
			Diagnose: "The status message names the mounts.",
			Fix: "Stop the programs that use the volume, and unmount and mount it. On Kubernetes, drain the node, and then delete its pod of " +
				"the DaemonSet holdfast-csi-attach.",
		},
		VolumeOpen: {
			Meaning: "A mounted volume has an unsafe default of an older version: every account can write to its root, or it is mounted " +
				"without nosuid and nodev.",
			Impact: "Any local account can delete or replace the files in that root. A setuid program or a device file that came from an NFS " +
				"client, a mirror, a backup or an image gives local accounts other rights.",
			Diagnose: "`stat PATH` shows the mode, and `findmnt PATH` the options.",
			Fix: "Run `chmod o-w PATH`, or `chmod +t PATH` if other accounts or NFS clients create files there. For the options, unmount the " +
				"volume and mount it again. If it needs setuid programs, repeat `holdfast volume mount` with --allow-setuid.",
			Verify: "Within a minute, `holdfast status` shows no HF-VOLUME-OPEN.",
		},
		VolumeWaits: {
			Meaning: "This machine has mounted a CephFS volume, and another machine does not respond, or the metadata server reports " +
				"waiting requests. CephFS lets a machine cache the files that it uses, and others must wait until it gives them back.",
			Impact: "A program that uses such a file or directory waits until that machine returns, or until Ceph evicts its client. That " +
				"takes one to five minutes. Other files and RBD volumes are not affected by this.",
			Diagnose: "`holdfast volume list` shows which machines have mounted the volume. `ceph health detail` names a client that " +
				"does not respond.",
			Fix: "Wait, or bring the other machine back.",
		},
	}
}

func volumeTexts() map[Code]Text {
	return map[Code]Text{
		VolumeLost: {
			Meaning: "The last search for orphans found a volume or snapshot whose data was removed outside of Holdfast, for example by " +
				"`rbd rm` or with its pool.",
			Impact: "The volume cannot be mounted, or the snapshot cannot be restored. Ceph has no other copy of it.",
			Diagnose: "`holdfast volume orphans` names it, and shows whether its image is only in the trash, or its CephFS file system " +
				"can be recovered.",
			Fix: "Move the image out of the trash with `holdfast rbd -- trash restore POOL/ID`, or recover the file system " +
				"(docs/guides/volumes.md). Otherwise delete the volume or snapshot, and restore a backup.",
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
			Meaning:  "A volume that is shared, or mounted on this machine or in a pod, has no space or no inodes left.",
			Impact:   "Writes to the volume fail with \"No space left on device\" or \"Disk quota exceeded\". Other volumes are not affected.",
			Diagnose: "`holdfast volume list` shows the free space. `du -xsh PATH/*` shows what uses it.",
			Fix: "Delete files, or run `holdfast volume expand NAME SIZE`; on Kubernetes, enlarge the PVC. Then check the programs " +
				"whose writes have failed.",
			Verify: "`holdfast status` no longer names the volume.",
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
	}
}
