package codes

func supervisorTexts() map[Code]Text {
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
		UpIncomplete: {
			Meaning:  "The supervisor runs, but one step of starting the cluster fails. The supervisor repeats the step every 15 s.",
			Impact:   "The remaining startup steps have not run, so the CSI services may not be running.",
			Diagnose: "The status message shows which step failed and which log to read.",
			Fix:      "Fix the cause shown in the status message. If this does not help, run `holdfast down` and then `holdfast up`.",
			Verify:   "`holdfast status` shows the cluster as up and no HF-UP-INCOMPLETE.",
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
		CSIDown: {
			Meaning:  "A CSI service should be running, but its socket does not respond.",
			Impact:   "Volumes cannot be created, mounted or unmounted. Mounted volumes work.",
			Diagnose: "DIR/log/csi.out.",
			Fix:      "The supervisor restarts the service. If the service keeps exiting, the log names the reason.",
			Verify:   "`holdfast volume list` works.",
		},
		CSICaps: {
			Meaning:  "The Ceph user of the CSI controller may not read and write CephFS volumes.",
			Impact:   "CephFS volumes cannot be cloned, restored from snapshots or rolled back. All other operations work, but more slowly.",
			Diagnose: "`ceph auth get client.hf-csi-provisioner` lacks the caps for `mds`, or `tag cephfs data` for `osd`.",
			Fix: "For an external Ceph cluster, run `holdfast client external` again. It adds the caps, and keeps the keys. " +
				"Holdfast's own clusters get the caps when all their machines are upgraded.",
			Verify: "The metric holdfast_csi_caps_missing is 0 within a minute.",
		},
	}
}

func machineTexts() map[Code]Text {
	return map[Code]Text{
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
			Meaning:  "A machine of the cluster does not respond, or is in maintenance. On Kubernetes, a node with PVCs does not respond.",
			Impact:   "Its copies of the data are unavailable. The other lines of `holdfast status` say whether writes continue.",
			Diagnose: "`holdfast nodes list` shows the machines and their ports. Check that machine's power, network and firewall.",
			Fix: "Start the machine and run `holdfast up` there, or end its maintenance with `holdfast nodes maintenance NAME --end`. " +
				"If it is lost, run `holdfast nodes remove NAME`; if the others have no quorum without it, run `holdfast rescue` first. " +
				"On Kubernetes, the status names the PVCs that wait for the node, and the next step.",
			Verify: "`holdfast nodes list` shows every machine as up.",
		},
		UpgradePending: {
			Meaning:  "The machines have different versions of Ceph installed, or some daemons still run an earlier version.",
			Impact:   "None for now. A reboot would start the new version in an order that Ceph may not support.",
			Diagnose: "`holdfast nodes list` shows each machine's version, and `holdfast upgrade --dry-run` the daemons to restart.",
			Fix: "Install the same version of Ceph on all machines, then run `holdfast upgrade` on one of them. " +
				"Before the first `holdfast invite`, run `holdfast down` and `holdfast up` instead.",
		},
		VersionsMixed: {
			Meaning: "Some machines, coordinators or agents run an older Holdfast, or have not reported their version. The cluster " +
				"version rises when all have the new one.",
			Impact: "None: the upgraded members keep using the old formats. If the message calls a member too old, it may drop settings " +
				"that it does not know.",
			Diagnose: "The message names the members. `holdfast coordinator status` names the coordinators and agents.",
			Fix: "Start these members, and upgrade Holdfast on them. Remove a lost machine with `holdfast nodes remove NAME`. On " +
				"Kubernetes, wait for the pods to restart, or set a newer `spec.cephVersion.image`.",
		},
		MemoryLow: {
			Meaning: "The machine's memory, or the limit of `holdfast up --memory`, does not give each of its OSDs 896 MiB. The OSDs " +
				"therefore start with small fixed caches, so that the machine does not run out of memory. They keep them until they restart.",
			Impact: "The data is as safe as usual, but reads and small writes are slower. On a single machine, an OSD that was down also " +
				"needs longer to recover.",
			Diagnose: "`holdfast status` shows each OSD's share of the memory, or the OSDs that only need a restart.",
			Fix: "Add memory, or give Ceph more of it with `holdfast up --memory SIZE`. Then run `holdfast down` and " +
				"`holdfast up` (docs/guides/settings.md).",
		},
	}
}

func monitoringTexts() map[Code]Text {
	return map[Code]Text{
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
	}
}
