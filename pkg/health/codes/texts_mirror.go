package codes

func mirrorTexts() map[Code]Text {
	const lost = "If the primary's cluster is lost, the changes since the newest complete copy are lost with it."
	const objects = " On Kubernetes, see status.mirrors of the MirrorPeer."
	return map[Code]Text{
		MirrorLate: {
			Meaning: "The standby copy of a mirrored volume is overdue by half of its period (at least an hour, at most a day), or the state of " +
				"the mirrors cannot be read.",
			Impact: lost,
			Diagnose: "`holdfast mirror status` shows the link, the age of each copy, and the progress of a transfer. Run it in both clusters." +
				objects,
			Fix: "Start the machine that has the link, or repair the network. If transfers take too long, raise the bandwidth limit. If the " +
				"other cluster is lost, `holdfast mirror promote NAME --force` makes the copy usable.",
			Verify: "`holdfast mirror status` shows a recent copy.",
		},
		MirrorFailed: {
			Meaning:  "The last transfer of a mirrored volume failed. Common causes are a link that is down, and the receiver's limit on space.",
			Impact:   "The newest complete copy is unchanged. " + lost,
			Diagnose: "`holdfast mirror status` shows the error." + objects,
			Fix:      "Fix the cause in the message. The transfer resumes automatically; `holdfast mirror run NAME` resumes it now.",
			Verify:   "`holdfast mirror status` shows a recent copy and no error.",
		},
		MirrorDiverged: {
			Meaning: "A mirrored volume is a primary in both clusters, because its copy was promoted with --force.",
			Impact: "Nothing is mirrored, and each cluster lacks the other's writes. The replaced volume is unmounted and unshared, or on " +
				"Kubernetes fenced, so that its pods get errors.",
			Diagnose: "`holdfast mirror status` names the volume. Decide in which cluster it should stay." + objects,
			Fix: "In the cluster whose volume was replaced, run `holdfast mirror demote NAME`. That volume becomes the copy, and keeps its " +
				"content in a snapshot. To keep it instead, run `holdfast mirror promote NAME --force` there, and unmount the other one. On " +
				"Kubernetes, stop its pods, or keep it with a VolumeRestore that has spec.fromMirror.force, and then scale them to zero and back.",
			Verify: "`holdfast mirror status` shows one primary and one copy.",
		},
		MirrorMissing: {
			Meaning:  "A volume that was mirrored has no mirror, for example after it was restored from a backup.",
			Impact:   "Its standby copy gets no changes.",
			Diagnose: "`holdfast mirror status` shows the age of the copy. Run it in both clusters.",
			Fix: "`holdfast volume protect NAME --mirror PEER` sends the volume to a second copy, and leaves the old one unchanged; delete " +
				"that at the peer when you no longer need it. `holdfast volume protect NAME --mirror none` accepts that it has no mirror. To use " +
				"the old copy instead, delete the restored volume, and run `holdfast mirror promote NAME --force` at the peer.",
		},
		MirrorReleased: {
			Meaning:  "A mirrored volume was released for a promotion at its peer, or was promoted here without all of its settings.",
			Impact:   "Its mounts and its share may be stopped. After a promotion, it may also lack its snapshots and backups.",
			Diagnose: "`holdfast mirror promote NAME --dry-run` shows the settings, and what keeps any of them from being applied.",
			Fix:      "Run `holdfast mirror promote NAME` in the cluster that should use the volume. With --no-settings, it discards them.",
		},
		MirrorLocked: {
			Meaning:  "The standby copy of an encrypted volume opens only with the passphrase of the other cluster.",
			Impact:   "If that cluster is lost together with its passphrase, the copy is useless.",
			Diagnose: "`holdfast mirror status` names the copy." + objects,
			Fix: "Run `holdfast mirror set PEER --send-keys` in the other cluster, or `holdfast mirror unlock --all` in this one. This " +
				"cluster's administrators can then read the volume. On Kubernetes, set spec.passphraseSecretName of the MirrorPeer.",
		},
	}
}
