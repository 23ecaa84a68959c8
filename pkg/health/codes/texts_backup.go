package codes

func backupTexts() map[Code]Text {
	const where = "`holdfast backup status` shows the error. On Kubernetes, run `kubectl describe volumeprotection NAME`."
	return map[Code]Text{
		SnapshotFailed: {
			Meaning:  "A scheduled snapshot could not be created or expired, or is overdue.",
			Impact:   "The volume works, but it cannot be rolled back to a recent state.",
			Diagnose: where + " A full pool is the most common cause.",
			Fix:      "Fix the cause in the message. The snapshot is retried automatically.",
		},
		BackupFailed: {
			Meaning: "The last backup of a volume failed. Common causes are a target that is full, unmounted or unreachable, and a wrong " +
				"password.",
			Impact:   "Earlier backups are unchanged. Changes since the last good backup are lost if the cluster is lost.",
			Diagnose: where,
			Fix: "Fix the cause in the message. The backup is retried automatically; `holdfast backup run NAME` retries it now. If the " +
				"target is full, add space or run `holdfast backup delete`, which itself needs a few MiB.",
			Verify: "`holdfast backup status` shows a recent backup and no error.",
		},
		BackupLate: {
			Meaning: "A volume's scheduled backup is overdue by half of its period (at least an hour, at most a day), or the " +
				"state of the backups cannot be read. A removable target may be away for 14 days.",
			Impact: "Changes since the last good backup are lost if the cluster is lost.",
			Diagnose: "`holdfast backup status` shows the last good backup, and whether one is running. A directory target is written only " +
				"by the machine that has it. Check the clock too.",
			Fix:    "Start the machine that has the target, or run `holdfast backup run NAME`. If backups take too long, run them less often.",
			Verify: "`holdfast backup status` shows a recent backup.",
		},
		BackupTestFailed: {
			Meaning: "A test, a backup, a restore or a listing has found damage on a backup target: its files are unreadable, missing or " +
				"changed. Or it could not open the target.",
			Impact: "Some backups on this target may not be restorable. A new backup fails if it shares the damaged data. After " +
				"damage, no backup expires until a test has read all data.",
			Diagnose: "`holdfast backup test TARGET --each-backup` reads all data, and names the backups that cannot be restored. On " +
				"Kubernetes, run `kubectl describe volumeprotection NAME`.",
			Fix: "If the target does not open, connect it; add a disk that is often away again with --removable. After damage, " +
				"check the target's disk. Add a new target and back up to it, and keep the damaged one until the new one has passed its " +
				"test. If the disk is sound, docs/guides/backup-targets.md shows how to repair the repository.",
			Verify: "`holdfast backup test TARGET` succeeds.",
		},
		BackupEmpty: {
			Meaning:  "A scheduled backup found a volume empty that had files before. A raw volume has only zeros.",
			Impact:   "The volume may have been wiped. Its earlier backups do not expire while it is empty.",
			Diagnose: "`holdfast backup list NAME` shows each backup's files. On Kubernetes, run `kubectl describe volumeprotection NAME`.",
			Fix: "Restore the last backup that has files. If the volume should be empty, confirm that with `holdfast backup run NAME`, or on " +
				"Kubernetes with the annotation holdfast.io/backup-now.",
		},
		BackupCommandsLost: {
			Meaning: "A volume's backups had commands (--before, --after), which only their machine stored. The volume was restored since, or " +
				"that machine was reinstalled, rescued or removed.",
			Impact:   "After a restore, the backups lack what the commands prepared, such as a database's dump. Otherwise no backup succeeds.",
			Diagnose: "`holdfast backup status` names the volumes.",
			Fix: "Run `holdfast volume protect NAME --before COMMAND --after COMMAND`. If the volume needs no commands, pass an empty text " +
				"for both.",
		},
		BackupLocal: {
			Meaning: "A backup target is stored in this cluster: on one of its volumes, or in its own S3 gateway. Or its directory is " +
				"below /mnt or /media, but on the system disk. This is a reminder, not a fault.",
			Impact:   "The backups help against deleted files, but are lost together with the cluster.",
			Diagnose: "`holdfast backup target list` shows the locations. On Kubernetes, see the VolumeProtection's spec.repository.",
			Fix: "Add a target on another disk or at another site, and run `holdfast volume protect NAME --to TARGET`. On Kubernetes, " +
				"change spec.repository. If the system disk is meant, repeat `holdfast backup target add` with --system-disk.",
		},
	}
}
