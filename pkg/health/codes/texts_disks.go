package codes

func diskTexts() map[Code]Text {
	return map[Code]Text{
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
	}
}

func stackTexts() map[Code]Text {
	return map[Code]Text{
		ArrayDown: {
			Meaning:  "An array of a storage stack is not running, or the agent could not read the state of the arrays.",
			Impact:   "If one array is missing, the stack's volume cannot be used. The data is on the disks and is not modified.",
			Diagnose: "`cat /proc/mdstat`. `holdfast disks list` shows which disks are present.",
			Fix: "Reconnect the missing disks, then run `holdfast plan activate STACK`. If a disk has died in a power cut, that command " +
				"explains the risk of starting without it, and requires a confirmation.",
			Verify: "`holdfast agent status` shows no HF-ARRAY-DOWN.",
		},
		ArrayDegraded: {
			Meaning:  "A RAID array is missing a disk, or is resyncing a disk that was missing.",
			Impact:   "All data is available. The array tolerates fewer disk failures; the message shows how many.",
			Diagnose: "`holdfast agent status`; `cat /proc/mdstat`.",
			Fix: "If the array is resyncing, wait. Otherwise reconnect the disk, or replace it: `holdfast plan " +
				"grow STACK --step replace:OLD=NEW`.",
			Verify: "`holdfast agent status` shows no HF-ARRAY-DEGRADED.",
		},
		ArrayParityLog: {
			Meaning:  "A RAID5 that an earlier version created still has a partial parity log (PPL).",
			Impact:   "A power cut can lose writes that were synced. If the array has grown, the kernel can also crash at the next boot.",
			Diagnose: "`cat /proc/mdstat` shows whether the array lacks a disk, resyncs or is scrubbed. The agent's log has other causes.",
			Fix: "Replace a missing disk, or wait for the resync or scrub. The agent then exchanges the log for a bitmap within a minute, " +
				"while the stack stays in use.",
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
		StackDown: {
			Meaning:  "A storage stack of this machine did not start. Too many of its disks are missing, or the present disks lack the newest data.",
			Impact:   "The stack's volume and file system cannot be used. The data is on the disks and is not modified.",
			Diagnose: "`holdfast disks list` shows which disks are present. Also see `cat /proc/mdstat` and `dmesg`.",
			Fix:      "Reconnect the missing disks. Then run `holdfast plan activate NAME`, or restart the agent.",
			Verify:   "`holdfast agent status` shows no HF-STACK-DOWN, and the file system is mounted.",
		},
	}
}
