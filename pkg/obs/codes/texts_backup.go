package codes

func backupTexts() map[Code]Text {
	const where = "`holdfast backup status` shows the error. On Kubernetes, run `kubectl describe volumeprotection NAME`."
	return map[Code]Text{
		SnapshotFailed: {
			Meaning:  "A scheduled snapshot could not be created or expired, or is overdue.",
			Impact:   "The volume works, but it cannot be rolled back to a recent state.",
			Diagnose: where + " A full pool is the most common cause.",
			Fix:      "Fix the cause in the message. The snapshot is retried automatically.",
			Verify:   "`holdfast status` shows no HF-SNAPSHOT-FAILED.",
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
			Meaning: "A volume's scheduled backup is overdue by more than half of its period, or the state of the backups cannot be read.",
			Impact:  "Changes since the last good backup are lost if the cluster is lost.",
			Diagnose: "`holdfast backup status` shows the last good backup, and whether one is running. A directory target is written only " +
				"by the machine that has it. Check the clock too.",
			Fix:    "Start the machine that has the target, or run `holdfast backup run NAME`. If backups take too long, run them less often.",
			Verify: "`holdfast backup status` shows a recent backup.",
		},
		BackupTestFailed: {
			Meaning: "The test of a backup target failed: restic found damage, a restored file differs from the volume's snapshot, or the " +
				"target could not be opened.",
			Impact: "Some backups on this target may not be restorable. New backups may share the damaged data.",
			Diagnose: "`holdfast backup test TARGET --full` reads all data of the target. On Kubernetes, run `kubectl describe volumeprotection " +
				"NAME`.",
			Fix: "Check the target's disk. Add a new target and back up to it, and keep the damaged one until the new one has passed its " +
				"test.",
			Verify: "`holdfast backup test TARGET` succeeds.",
		},
		BackupLocal: {
			Meaning:  "A backup target is stored in this cluster: on one of its volumes, or in its own S3 gateway. This is a reminder, not a fault.",
			Impact:   "The backups help against deleted files, but are lost together with the cluster.",
			Diagnose: "`holdfast backup target list` shows the locations.",
			Fix:      "Add a target on another disk or at another site, and run `holdfast volume protect NAME --to TARGET`.",
			Verify:   "`holdfast status` shows no HF-BACKUP-LOCAL.",
		},
	}
}
