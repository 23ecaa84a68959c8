package codes

func planTexts() map[Code]Text {
	return map[Code]Text{
		PlanStopped: {
			Meaning: "An approved plan has stopped at a step, because a program failed or the disks are not in the state that the step needs.",
			Impact: "The storage stack or OSD is only partly changed, and no other plan can be created for it. Its data has the redundancy that " +
				"the plan lists for the failed step.",
			Diagnose: "`holdfast plan list` and the status message show the failed step and the reason. `holdfast disks list` shows the disks.",
			Fix: "Fix the cause shown in the status message, then run `holdfast plan resume ID`. If the plan can never finish, for example " +
				"because the new disk has died, run `holdfast plan abandon ID` and create a new plan.",
			Verify: "`holdfast plan watch ID` shows the plan completed or abandoned.",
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
		BalancerOn: {
			Meaning: "The Ceph manager's balancer is on, although Holdfast's coordinators are responsible for balancing the data.",
			Impact: "The balancer and the coordinators both move placement groups, and undo each other's work. Rebalancing plans stop, because " +
				"the balancer changes the upmaps that they are based on.",
			Diagnose: "`ceph balancer status`. The log of the coordinators shows why they could not switch the balancer off.",
			Fix: "Run `ceph balancer off`. If the coordinators' Ceph user lacks permission to do this, add the capability " +
				"(docs/guides/coordinators.md).",
			Verify: "`holdfast coordinator status` shows that the balancer is off.",
		},
		CoordinatorNoLeader: {
			Meaning: "The coordinator that reports this problem knows of no leader. Most coordinators are down or unreachable, or an election is " +
				"in progress.",
			Impact: "No plan can be approved, and no further step starts. The data is not affected, " +
				"and Ceph finishes the data movement that is in progress.",
			Diagnose: "`holdfast coordinator status` shows which coordinators respond. The log of each coordinator shows the reason.",
			Fix: "Start the coordinators that are down, and repair the network between them. If most of them are permanently lost, " +
				"follow docs/guides/coordinators.md.",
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
	}
}
