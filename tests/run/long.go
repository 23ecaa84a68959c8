package main

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// concerned lists the packages whose tests depend most on the behavior of Ceph's releases.
var concerned = []string{"./pkg/ceph/native", "./tests/csi/sanity", "./tests/csi/volumes"}

// withCeph returns a part that tests against a Ceph release other than the installed one. Each package gets its own cluster, and CRUSH is
// compared with that release's crushtool.
func withCeph(release int, shows string) part {
	number := strconv.Itoa(release)
	scripts, _ := filepath.Abs("tests/harness/realceph/release") // fails only if the working directory is gone
	p := part{
		name: "ceph-" + number, shows: shows, minutes: 20, cores: 1, env: []string{
			"HOLDFAST_CEPH_ROOTS=" + filepath.Join(cacheDir(), "ceph", number), // the directory that root.sh uses
		},
	}
	within := func(script, name string, flags ...string) {
		c := test(strings.Join(append(flags, "-timeout 1h"), " "), name)
		c.argv = slices.Insert(c.argv, 2, "-exec="+filepath.Join(scripts, script)+" "+number)
		p.run = append(p.run, c)
	}
	for _, name := range concerned {
		within("test.sh", name)
	}
	for _, name := range []string{"./tests/machine/placement", "./pkg/ceph/daemon", "./pkg/ceph/rescue"} { // these create their own clusters
		within("root.sh enter", name)
	}
	within("root.sh enter", "./tests/machine/single", "-run TestClient$|TestOSDsOnDisksGetCephsDefaults")
	p.run = append(p.run, test("-timeout 1h", "./pkg/placement/crush"))
	return p
}

// onMachines returns a part with some tests of tests/machine/cluster. It runs one test at a time, because three machines keep a CPU busy.
func onMachines(name string, minutes float64, selection, shows string) part {
	return part{
		name: name, shows: shows, minutes: minutes, cores: 1, needs: []command{buildReleased},
		run: []command{test("-timeout 90m -parallel 1 "+selection, "./tests/machine/cluster")},
	}
}

// longParts returns the parts of `make test-long`, whose tests take long because they involve repetition, sampling or waiting. Each part
// may take an hour.
func longParts() []part {
	return []part{
		{
			name: "race", shows: "all packages with the race detector", minutes: 12, cores: 2, cluster: true,
			needs: []command{buildReleased, installBrowser},
			run:   []command{test("-race -timeout 1h", slices.Concat(unitTested(), withoutRace, []string{needsCluster})...)},
		},
		{
			name: "fuzz", shows: "every reader of foreign bytes, for FUZZ_TIME (30s)", minutes: 45, cores: 2,
			run: []command{tool("tests/fuzz.sh")},
		},
		{
			name: "placement", shows: "10 million CRUSH mappings against crushtool, 400 OSD maps against osdmaptool, plans for 100 clusters " +
				"against an oracle, plans carried out", minutes: 55, cores: 2,
			env: []string{"HOLDFAST_CRUSH_MAPPINGS=10000000", "HOLDFAST_OSDMAPS=400", "HOLDFAST_PLACEMENT_CLUSTERS=100"},
			run: []command{test("-timeout 2h", "./pkg/placement/..."), test("-timeout 1h", "./tests/machine/placement")},
		},
		{
			name: "simulation", shows: "the coordinators' rules under simulated faults, with 20,000 seeds", minutes: 30, cores: 2,
			env: []string{"HOLDFAST_SIM_SEEDS=20000"},
			run: []command{test("-timeout 2h -run Simul", "./pkg/control/coordinator/fsm")},
		},
		{
			name: "package",
			shows: "the Debian package on fresh systems of Debian 12 and 13: a cluster, a volume, an upgrade under its mount; " +
				"`go install` of a commit", minutes: 8, cores: 0.8,
			run: []command{test("-timeout 2h -skip TestRelease$", "./tests/packaging/deb")},
		},
		{
			name: "release", minutes: 8, cores: 1.2,
			shows: "the files of `make release`; a new Debian system installs from them, and follows the tutorial for one machine",
			run:   []command{test("-timeout 2h -run TestRelease$", "./tests/packaging/deb")},
		},
		{
			name: "image", minutes: 35, cores: 1.2,
			shows: "the index for amd64 and arm64: each image's programs start, one under qemu-user; a cluster in this machine's image",
			run:   []command{tool("tests/deps.sh cross"), test("-timeout 2h", "./tests/packaging/image")},
		},
		{
			name: "dist", shows: "the archives of `make dist`: checksums and machine types; the Windows program under Debian 13's wine",
			minutes: 2, cores: 1.5,
			run: []command{test("-timeout 1h", "./tests/packaging/cli")},
		},
		{
			name: "sanity", shows: "both csi-sanity suites, also with the services killed before every call", minutes: 5, cores: 1, cluster: true,
			run: []command{test("-timeout 1h", "./tests/csi/sanity")},
		},
		{
			name: "s3",
			shows: "an upload of 1 GiB in parts, 10,000 names page by page, copies while an OSD hangs, and garbage that the gateway " +
				"collects by itself", minutes: 45, cores: 0.3, env: []string{"HOLDFAST_S3_PARTS=64", "HOLDFAST_S3_KEYS=10000"},
			run: []command{testModule("-timeout 80m", "tests/machine/s3")},
		},
		{
			name: "releases", shows: "clients of Ceph 16, 18 and 20 on clusters of the others; the commands of `holdfast up` against golden files",
			minutes: 8, cores: 0.8,
			run: []command{test("-timeout 1h", "./tests/upgrade/ceph")},
		},
		withCeph(18, "Ceph 18: the contract with a cluster, csi-sanity, `holdfast volume`, plans that are carried out, CRUSH"),
		withCeph(20, "the same with Ceph 20"),
		{
			name: "crash-rbd", shows: "controllers killed at every point of every RBD call", minutes: 45, cores: 2, cluster: true,
			env: []string{"HOLDFAST_CRASH_ONLY=^rbd"},
			run: []command{test("-timeout 2h -run TestControllerKilled", "./tests/csi/crash")},
		},
		{
			name: "crash-cephfs", shows: "the same for CephFS", minutes: 30, cores: 2, cluster: true, env: []string{"HOLDFAST_CRASH_ONLY=^cephfs"},
			run: []command{test("-timeout 2h -run TestControllerKilled", "./tests/csi/crash")},
		},
		{
			name: "crash-node", shows: "nodes killed at every point, hung clusters, rounds of two controllers on the same names", minutes: 20,
			cores: 2, cluster: true,
			run: []command{test("-timeout 2h -skip TestControllerKilled", "./tests/csi/crash")},
		},
		{
			name: "soak", shows: "whole lives of 1000 volumes under random kills (HOLDFAST_SOAK_VOLUMES, HOLDFAST_SOAK_SEED)", minutes: 11, cores: 2,
			cluster: true,
			env:     []string{"HOLDFAST_SOAK_VOLUMES=1000"},
			run:     []command{test("-timeout 6h -run TestSoak", "./tests/csi/crash")},
		},
		{
			name: "coordinator", shows: "changes of a real cluster in many small, slow waves, an OSD that fails in the middle, 60 faults",
			minutes: 20, cores: 2, needs: []command{buildReleased},
			env: []string{"HOLDFAST_WAVE_BACKFILLS=2", "HOLDFAST_WAVE_RATE=6MiB/s", "HOLDFAST_FAULTS=60"},
			run: []command{test("-timeout 2h", "./tests/machine/coordinator")},
		},
		{
			name: "osds", shows: "OSDs on disks, partitions and DB devices; also with a run that is killed after each step", minutes: 16, cores: 0.4,
			run: []command{test("-timeout 1h", "./tests/machine/osds")},
		},
		{
			name: "standalone", shows: "`holdfast up` and its life, also of two clusters on one machine; its settings against the operator's",
			minutes: 18, cores: 0.5,
			run: []command{
				test("-timeout 1h -skip TestRescue|TestAddress|TestClient|TestIncident|TestMirror", "./tests/machine/single"),
				test("-timeout 1h -run ConfigureCephAlike", "./pkg/kube/operator"),
			},
		},
		{
			name: "address", shows: "`holdfast up --ceph-addr`: killed at every step, with a damaged monitor, without the old address",
			minutes: 8, cores: 0.5,
			run: []command{test("-timeout 1h -run TestAddress", "./tests/machine/single")},
		},
		{
			name: "clients", shows: "`holdfast client`: a start without the cluster, two machines with one file, a revocation while disconnected",
			minutes: 4, cores: 0.5,
			run: []command{test("-timeout 1h -run TestClient", "./tests/machine/single")},
		},
		{
			name: "random", minutes: 40, cores: 1.2,
			shows: "30 minutes of random operations and faults on three machines, against a model (HOLDFAST_RANDOM_SEED)",
			run:   []command{test("-timeout 90m -skip "+randomOneTest+" -run "+randomTests, "./tests/machine/cluster")},
		},
		{
			name: "random-one", minutes: 35, cores: 0.7, shows: "the same on one machine",
			run: []command{test("-timeout 90m -run "+randomOneTest, "./tests/machine/cluster")},
		},
		{
			name: "backups", minutes: 22, cores: 2, needs: []command{buildReleased},
			shows: "backups and rollbacks: under constant overwriting, killed at every step, broken targets, several machines and versions, " +
				"options, a wrong clock",
			run: []command{test("-timeout 1h -run "+backupTests, "./tests/machine/cluster"), test("-timeout 30m", "./pkg/machine/backups")},
		},
		{
			name: "rescue", shows: "`holdfast rescue`: killed at every step, from a backup, without a disk or keys, of an encrypted OSD",
			minutes: 14, cores: 1,
			run: []command{test("-timeout 1h -run TestRescue", "./tests/machine/single"), test("-timeout 1h -run TestRescue", "./tests/kernel")},
		},
		{
			name:    "mixes",
			shows:   "stacks of 50 random mixes of disks in guests, and reshapes that crash or lose a disk (HOLDFAST_LAYOUT_SEED repeats a draw)",
			minutes: 40, cores: 2,
			run: []command{test("-timeout 4h -run Mixes|Reshape", "./tests/kernel")},
		},
		{
			name: "uml", shows: "everything else in guests: kills at every journal write, power cuts, disks that rot, fail and vanish",
			minutes: 55, cores: 2,
			run: []command{test("-timeout 4h -skip Mixes|Reshape|Released|TestRescue|WebPage|TestRook", "./tests/kernel")},
		},
		{
			name: "web", shows: "a stack created and grown, and an encrypted OSD replaced, in Chromium; axe-core on every page in every state",
			minutes: 9, cores: 1.5, needs: []command{installBrowser},
			run: []command{test("-timeout 1h -run WebPage", "./tests/kernel"), test("-timeout 1h", "./pkg/web")},
		},
		{
			name: "kept",
			shows: "data of the released versions, opened by today's: clusters, volumes, buckets, plans, OSDs, stacks, mounts, keys, settings, " +
				"members, clients, backups, shares; three machines that are upgraded under writes",
			minutes: 38, cores: 0.7, needs: []command{buildReleased},
			run: []command{
				test("-timeout 1h -run "+keptMemberTests, "./tests/machine/cluster"),
				test("-timeout 1h", "./tests/upgrade/holdfast"), test("-timeout 1h -run Released", "./pkg/machine/certstore", "./tests/kernel"),
			},
		},
		onMachines("outages", 36, "-run "+outageTests, "several machines: each one fails, cold boots, second failures, new addresses"),
		onMachines("departures", 27, "-run "+departureTests, "several machines: they leave, are replaced or reinstalled, or are rescued"),
		onMachines("keys", 25, "-run "+keyTests, "several machines: power cuts at each stage of `holdfast keys rotate`"),
		onMachines("shares", 7, "-run "+shareFailoverTests, "the shares also move after a dead supervisor and a shutdown"),
		onMachines("upgrades", 19, "-run "+upgradeTests, "several machines: upgrades of Ceph under writes; a released cluster grows"),
		{
			name: "kept-operator", shows: "clusters of the last and the first released operator, taken over by today's while pods write",
			minutes: 50, cores: 1, needs: []command{buildReleased}, holds: "kubernetes",
			run: []command{
				test("-timeout 1h -run TestReleasedOperator$", "./tests/kube/operator"),
				test("-timeout 1h -run TestFirstReleasedOperator$", "./tests/kube/operator"),
			},
		},
		{
			name: "nodes", shows: "three nodes of Kubernetes that lose their power one after another", minutes: 3, cores: 1, holds: "kubernetes",
			env: []string{"HOLDFAST_THREE_NODES=1"},
			run: []command{test("-timeout 30m -run TestThreeNodes", "./tests/kube/cluster")},
		},
		{
			name: "losses", minutes: 49, cores: 1, needs: []command{buildReleased}, holds: "kubernetes",
			shows: "Ceph on three nodes of Kubernetes that lose their power, the names of their disks, a disk, the volumes of a dead node, " +
				"monitors' stores, and Kubernetes itself; and the CSI services of the released version, which the operator takes over",
			run: []command{
				test("-timeout 2h -run TestPower$|TestLosses$|TestLostMonitors$|TestLostKubernetes$|TestTakeover$", "./tests/kube/operator"),
			},
		},
		{
			name: "operator", minutes: 27, cores: 1, holds: "kubernetes",
			shows: "Ceph on three nodes of Kubernetes: reinstallation beside an old cluster, files in the wrong order, pods deleted at random, " +
				"drains, a node that is lost",
			run: []command{
				test("-timeout 2h -skip TestCephOnKubernetes$|TestGrowthOnKubernetes$|ReleasedOperator$|TestPodsUnderAdministratorsRules$|"+
					"TestZonesClassesAndNetworks$|TestIPv6OnFourNodes$|Helm$|TestGrowthOfAClusterInUse$|TestUpgrade$|"+variantTests+"|"+
					"^TestClaims|^TestRook|TestShares$|"+
					"TestPower$|TestLosses$|TestLostMonitors$|TestLostKubernetes$|TestTakeover$|TestTheOnlyDiskOfANodeIsReplaced$|TestKernelNames$",
					"./tests/kube/operator"),
			},
		},
		onMachines("machines", 20,
			"-skip "+strings.Join([]string{
				outageTests, departureTests, upgradeTests, keptMemberTests, backupTests, randomTests, keyTests, allShareTests, pageTests,
			}, "|"),
			"several machines: joining, the tutorial, commands, mounts and the status on each machine"),
		{
			name: "failover-times", minutes: 20, cores: 1.3, holds: "kubernetes", shows: "five power cuts and five broken mounts, with their times",
			run: []command{test("-timeout 1h -run TestFailoverTimes$", "./tests/kube/operator")},
		},
		{
			name: "failover-busy", minutes: 58, cores: 2, holds: "kubernetes", shows: "50 minutes with all processors busy move no pod",
			run: []command{test("-timeout 2h -run TestBusyNodesStay$", "./tests/kube/operator")},
		},
		{
			name: "operator-disk", minutes: 14, cores: 1, holds: "kubernetes",
			shows: "Ceph on three nodes of Kubernetes with one disk each: one disk is replaced, and then two at once",
			run:   []command{test("-timeout 1h -run TestTheOnlyDiskOfANodeIsReplaced$", "./tests/kube/operator")},
		},
		{
			name: "operator-devices", minutes: 5, cores: 1, holds: "kubernetes",
			shows: "Ceph on Kubernetes with a partition and a DB device that are selected by their kernel names",
			run:   []command{test("-timeout 1h -run TestKernelNames$", "./tests/kube/operator")},
		},
		{
			name: "claims-growth", minutes: 30, cores: 1, holds: "kubernetes",
			shows: "OSDs on local volumes are expanded, added, removed and replaced; the loss of all monitors, and of Kubernetes",
			run:   []command{test("-timeout 90m -run TestClaimsGrowAndRecover$", "./tests/kube/operator")},
		},
		{
			name: "claims-late", minutes: 25, cores: 1, holds: "kubernetes",
			shows: "claims that bind late or never, edits that are undone, and concurrent evictions",
			run:   []command{test("-timeout 90m -run TestClaimsAreLate$", "./tests/kube/operator")},
		},
		{
			name: "claims-zones", minutes: 12, cores: 1, holds: "kubernetes", shows: "portable OSDs in three zones, with power cuts",
			run: []command{test("-timeout 1h -run TestClaimsInZones$", "./tests/kube/operator")},
		},
		{
			name: "claims-portable", minutes: 20, cores: 1.5, holds: "kubernetes",
			shows: "OSDs and monitors on RBD volumes of another cluster follow their claims after a drain and a node's death",
			run:   []command{test("-timeout 90m -run TestClaimsMove$", "./tests/kube/operator")},
		},
		{
			name: "rook", minutes: 16, cores: 1, holds: "kubernetes",
			shows: "a cluster shaped like Rook's is taken over, returned, taken over again and finished, while clients write",
			run:   []command{test("-timeout 90m -run TestRookIsTakenOver$", "./tests/kube/operator")},
		},
		{
			name: "rook-back", minutes: 16, cores: 1, holds: "kubernetes", shows: "the same on the host network, with a way back from each daemon",
			run: []command{test("-timeout 90m -run TestRookComesBackFromEveryStep$", "./tests/kube/operator")},
		},
		{
			name: "rook-lvm", minutes: 3, cores: 1, shows: "ceph-volume's OSDs on LVM, also encrypted, move to Holdfast's containers and back",
			run: []command{test("-timeout 30m -run TestRook", "./tests/kernel")},
		},
		{
			name: "operator-variants", minutes: 29, cores: 1, holds: "kubernetes",
			shows: "Ceph on three nodes of Kubernetes: buckets, Ceph 18, encrypted connections, the network of the nodes",
			run:   []command{test("-timeout 2h -run "+variantTests, "./tests/kube/operator")},
		},
		{
			name: "operator-upgrade", minutes: 35, cores: 1, holds: "kubernetes",
			shows: "Ceph on three nodes of Kubernetes is upgraded from 18 to 20, and gets new keys",
			run:   []command{test("-timeout 90m -run TestUpgrade$", "./tests/kube/operator")},
		},
		{
			name: "helm", minutes: 20, cores: 1, holds: "kubernetes",
			shows: "converted Rook values with Helm on three nodes: install, upgrade under load, uninstall, reinstall; a move from kubectl to Helm",
			run:   []command{test("-timeout 1h -run Helm$", "./tests/kube/operator")},
		},
		{
			name: "operator-pods", minutes: 10, cores: 1, holds: "kubernetes",
			shows: "Ceph on three unlike nodes of Kubernetes: quotas, LimitRanges, taints, a deleted node, a wrong image, pull secrets",
			run:   []command{test("-timeout 1h -run TestPodsUnderAdministratorsRules$", "./tests/kube/operator")},
		},
		{
			name: "operator-growth", minutes: 20, cores: 1, holds: "kubernetes", needs: []command{installBrowser},
			shows: "the system parts kube-ceph and kube-growth on one cluster: it grows while it has buckets, and is then deleted and recreated",
			run:   []command{test("-timeout 1h -run TestGrowthOfAClusterInUse$", "./tests/kube/operator")},
		},
		{
			name: "operator-zones", minutes: 12, cores: 1, holds: "kubernetes",
			shows: "Ceph on Kubernetes with zones, device classes, public and cluster networks, manager modules and the toolbox",
			run:   []command{test("-timeout 1h -run TestZonesClassesAndNetworks$", "./tests/kube/operator")},
		},
		{
			name: "operator-ipv6", minutes: 14, cores: 1, holds: "kubernetes",
			shows: "Ceph on four IPv6 nodes, from a private registry: a DB device, drains and restarts by zone, a reinstalled node",
			run:   []command{test("-timeout 1h -run TestIPv6OnFourNodes$", "./tests/kube/operator")},
		},
		{
			name: "kube", shows: "two nodes of Kubernetes, with the cases that other system tests show, too", minutes: 14, cores: 0.9,
			holds: "kubernetes",
			run:   []command{test("-timeout 1h", "./tests/kube")},
		},
		{
			name: "kube-client", shows: "Kubernetes with the objects of `holdfast client import`: volumes, a revocation, and new keys",
			minutes: 7, cores: 1, holds: "kubernetes", env: []string{"HOLDFAST_KUBE_CLIENT=lab"},
			run: []command{test("-timeout 1h -run AsAClient", "./tests/kube")},
		},
		{
			name: "kube-backup", minutes: 14, cores: 1, holds: "kubernetes",
			shows: "claims that are backed up, deleted and restored; a machine's backup, a wrong password, a killed Job, a restricted namespace",
			run:   []command{test("-timeout 1h -skip TestMirrors", "./tests/kube/backup")},
		},
		{
			name: "mirror-files", minutes: 34, cores: 1.2, shows: "a mirrored CephFS volume with a million files (HOLDFAST_MIRROR_FILES)",
			run: []command{test("-v -timeout 3h -run TestMirrorOfAMillionFiles", "./tests/machine/single")},
		},
		{
			name: "kube-mirror", minutes: 12, cores: 1.3, holds: "kubernetes",
			shows: "claims and a machine's volumes are mirrored both ways, cloned, promoted and deleted; other tenants are refused",
			run:   []command{test("-timeout 1h -run TestMirrors", "./tests/kube/backup")},
		},
		{
			name: "specs-rbd", shows: "Kubernetes' own storage specs on RBD (HOLDFAST_CONFORMANCE=EXPRESSION for some)", minutes: 45, cores: 2,
			holds: "kubernetes", env: []string{"HOLDFAST_CONFORMANCE=rbd.csi"},
			run: []command{test("-timeout 4h -run TestHoldfastOnKubernetes/(Kubernetes|with_all)", "./tests/kube")},
		},
		{
			name: "specs-cephfs", shows: "the same on CephFS", minutes: 30, cores: 2, holds: "kubernetes",
			env: []string{"HOLDFAST_CONFORMANCE=cephfs.csi"},
			run: []command{test("-timeout 4h -run TestHoldfastOnKubernetes/(Kubernetes|with_all)", "./tests/kube")},
		},
	}
}

const (
	randomOneTest   = "TestRandomStepsOnOneMachine$"
	backupTests     = "Backups|BrokenTargets|Rollbacks"
	outageTests     = "EachMachineFails|ColdBoot|SecondFailures|StuckOperation|NewAddress|LongOutage"
	departureTests  = "OneAtATime|ReplaceTheFirst|TwoMachines|Returns?$|SecondCluster|AfterARescue|RemovedMonitor"
	upgradeTests    = "Upgrade|ReleasedClusterGrows"
	keptMemberTests = "TestReleased(Members|Mounts|Shares)"
	variantTests    = "TestBuckets$|TestCeph18$|TestEncrypted$|TestOnTheHostsNetwork$"
)
