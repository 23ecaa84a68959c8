package codes

func savedKeyTexts() map[Code]Text {
	return map[Code]Text{
		SecretsNotSaved: {
			Meaning: "You have not confirmed that the last key export, or the password of a backup target, is stored outside of this " +
				"building. This is a reminder, not a fault.",
			Impact:   "After a fire or a theft, the backups cannot be read without their password.",
			Diagnose: "`holdfast keys confirm --dry-run` lists them. `holdfast backup target password NAME` prints a password.",
			Fix:      "Store them elsewhere, for example in a password manager, and run `holdfast keys confirm`.",
		},
		KeysNotExported: {
			Meaning: "The cluster has encrypted volumes, encrypted OSDs or backup targets whose keys are not in the last `holdfast keys " +
				"export`. On machines, it is a warning if encrypted data is affected, and otherwise a reminder.",
			Impact: "The keys are in the data directory only. If the system disk dies, this data cannot be decrypted, " +
				"although its disks are intact.",
			Diagnose: "The status message shows what is affected. A new key export is needed after each passphrase change, " +
				"each new encrypted OSD and each `holdfast keys rotate`.",
			Fix: "Run `holdfast keys export FILE`, and store the file on another machine. `holdfast rescue --keys FILE` reads it. On " +
				"Kubernetes, run `kubectl holdfast keys export FILE`, which saves the Secrets.",
		},
		KMSUnreadable: {
			Meaning:  "The configuration of the key management service (KMS), `kms.json`, cannot be read.",
			Impact:   "Encrypted volumes that use it cannot be created or mounted. Mounted volumes keep working.",
			Diagnose: "The status message names the file and the cause.",
			Fix:      "Correct the file. The CSI services read it again at the next request.",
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
		},
	}
}

func securityTexts() map[Code]Text {
	return map[Code]Text{
		KeysExposed: {
			Meaning: "A machine was removed with `holdfast nodes remove`, so its system disk may still have the cluster's keys. As a note, " +
				"the code means that a rescue has left copies of the keys in the data directory.",
			Impact:   "Anybody who has that disk and reaches the cluster's network can read, change and delete all data.",
			Diagnose: "The status message names the machines. Find out where their system disks are.",
			Fix: "If a disk was stolen, sold or returned, run `holdfast keys rotate`. If you have wiped or destroyed it, or keep it in a safe " +
				"place, run `holdfast keys rotate --dismiss`. After a rescue, check your data and run `holdfast keys clean`.",
		},
		KeysRotating: {
			Meaning:  "`holdfast keys rotate` has started and has not finished.",
			Impact:   "The old keys may still work. A machine that has missed the rotation cannot use the cluster until it has restarted.",
			Diagnose: "The status message names the reason, such as a machine that is down.",
			Fix:      "Start all machines, or remove those that are lost. If the warning stays, repeat `holdfast keys rotate`.",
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
		NetworkUnencrypted: {
			Meaning: "The cluster listens on the network without encryption, which is a note. As a warning: `holdfast network encrypt` has " +
				"started, but some daemons have not restarted in Ceph's secure mode yet.",
			Impact:   "Anybody on the network can read and change the traffic of these daemons.",
			Diagnose: "The warning names the daemons.",
			Fix:      "Run or repeat `holdfast network encrypt`. A single machine first needs `holdfast invite --ttl 1s`.",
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
	}
}
