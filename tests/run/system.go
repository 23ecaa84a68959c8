package main

const incidentTests, randomTests, keyTests = "^TestIncident", "^TestRandom", "^Test(Keys|NetworkEncryption)"

// The tests of SMB and NFS on one machine, on several, and both.
const shareTests, shareFailoverTests, allShareTests = "^TestShares(Over|With)", "^TestSharesMove", "^TestShares"

const pageTests, mirrorTests = "^TestWebPage", "^TestMirror"

// systemParts returns the parts of `make test-system`, which tests every feature of Holdfast once against real systems. Tests that involve
// repetition, sampling or waiting are in long.go. When CPUs are free, parts start in list order, which is chosen to leave few CPUs idle.
// They all start after the part that withPrograms adds.
func systemParts() []part {
	return []part{
		build,
		{
			// This part uses one CPU on average, but two while its pods start. A CSI sidecar exits if one of its first calls takes more than a
			// second, and the test allows no restart. Only a light part may therefore run concurrently.
			name: "kube", shows: "two nodes of Kubernetes with the real sidecars", minutes: 7, cores: 1.6,
			holds: "kubernetes",
			run:   []command{test("", "./tests/kube/cluster"), test("-timeout 45m", "./tests/kube")},
		},
		{
			name: "kube-ceph", shows: "three nodes of Kubernetes whose disks become a Ceph cluster", minutes: 11, cores: 1.2,
			holds: "kubernetes", needs: []command{installBrowser},
			run: []command{test("-timeout 40m -run TestCephOnKubernetes$", "./tests/kube/operator")},
		},
		{
			name: "kube-growth", shows: "such a cluster gets more disks, and its leading coordinator dies while data moves", minutes: 9, cores: 1.2,
			holds: "kubernetes", needs: []command{installBrowser},
			run: []command{test("-timeout 40m -run TestGrowthOnKubernetes$", "./tests/kube/operator")},
		},
		{
			name: "kube-failover", shows: "PostgreSQL survives its node, and broken mounts are repaired", minutes: 14, cores: 1.3,
			holds: "kubernetes",
			run:   []command{test("-timeout 60m -run TestFailover$", "./tests/kube/operator")},
		},
		{
			name: "kube-claims", shows: "OSDs and monitors on PersistentVolumeClaims", minutes: 8, cores: 1.2, holds: "kubernetes",
			run: []command{test("-timeout 40m -run TestClaims$", "./tests/kube/operator")},
		},
		{
			name: "kube-shares", shows: "Shares with Samba's and Linux's clients, also when their node is cut off", minutes: 7, cores: 1.2,
			holds: "kubernetes",
			run:   []command{test("-timeout 40m -run TestShares$", "./tests/kube/operator")},
		},
		{
			name: "uml", shows: "krbd, kernel CephFS, disks, stacks, the agent and disk images under kernels of their own", minutes: 7.5, cores: 1.1,
			run: []command{test("-timeout 60m", "./tests/kernel")},
		},
		{
			name: "node", shows: "the CSI node service on this host and a real cluster, with the race detector", minutes: 4, cores: 0.7,
			cluster: true,
			run:     []command{test("-race -timeout 30m", "./csi/node")},
		},
		{
			name: "daemons", shows: "real monitors, their recovery from OSDs, and the operator's objects in real Ceph", minutes: 4, cores: 0.7,
			needs: []command{buildKubernetes},
			run: []command{
				test("-race -timeout 30m", "./pkg/ceph/daemon", "./pkg/ceph/rescue"),
				test("-timeout 30m", "./pkg/kube/operator", "./pkg/kube/operator/resources"),
				test("-timeout 10m -run TestReal", "./pkg/control/rollout", "./pkg/kube/externalceph"),
			},
		},
		{
			name: "releases", shows: "clusters of Ceph 18 and 20, and one that goes from 16 to 20", minutes: 2.8, cores: 0.6,
			run: []command{test("-timeout 40m", "./tests/upgrade/ceph")},
		},
		{
			name: "standalone", shows: "`holdfast up` with dead disks, rescue and clients, and what Prometheus sees of it", minutes: 10, cores: 0.45,
			run: []command{test("-timeout 40m -skip "+lifeTests+"|"+mirrorTests+"|"+incidentTests, "./tests/machine/single")},
		},
		{
			name: "mirrors", shows: "volumes are mirrored between two clusters, fail over and come back", minutes: 17, cores: 0.6,
			run: []command{
				test("-timeout 30m -run "+mirrorTests, "./tests/machine/single"), test("-timeout 20m -run "+mirrorTests, "./tests/machine/cluster"),
			},
		},
		{
			name: "incidents", shows: "what the status and the notifications report about a full volume, a lost OSD and a dead supervisor",
			minutes: 3, cores: 0.45,
			run: []command{test("-timeout 20m -run "+incidentTests, "./tests/machine/single")},
		},
		{
			name: "osds", shows: "OSDs on disks: made, grown, replaced, adopted, removed", minutes: 9.5, cores: 0.4,
			run: []command{test("-timeout 40m", "./tests/machine/osds")},
		},
		{
			name: "coordinator", shows: "coordinators that are killed, stopped, cut off, and whose disks hang; plans on a real cluster",
			minutes: 7.8, cores: 0.5,
			run: []command{test("-timeout 40m", "./tests/machine/coordinator")},
		},
		{
			name: "volumes", shows: "the `holdfast volume` commands on a real cluster", minutes: 6.5, cores: 0.5,
			cluster: true,
			run: []command{
				test("-timeout 40m -skip "+manualTest, "./tests/csi/volumes"), test("-timeout 10m -run TestCopyLargerThanCache", "./pkg/ceph/native"),
			},
		},
		{
			name: "reboot", shows: "the Debian package under systemd: a volume and an added disk, after a shutdown and a power cut", minutes: 4,
			cores: 0.6,
			run:   []command{test("-timeout 30m -run Reboot", "./tests/packaging/deb")},
		},
		{
			name: "machines", shows: "several machines in namespaces, with power cuts and network faults; backups", minutes: 5, cores: 0.6,
			run: []command{
				test("-timeout 30m -skip "+randomTests+"|"+keyTests+"|"+allShareTests+"|"+pageTests+"|"+mirrorTests, "./tests/machine/cluster"),
			},
		},
		{
			name: "shares", shows: "SMB and NFS on one machine, with Samba's and the kernel's clients", minutes: 11, cores: 0.5,
			run: []command{test("-timeout 30m -run "+shareTests, "./tests/machine/cluster")},
		},
		{
			name: "web-tasks", shows: "logins, shares, buckets, backups, restores, dead disks and maintenance in Chromium", minutes: 12, cores: 1,
			needs: []command{installBrowser},
			run:   []command{test("-timeout 40m -run "+pageTests, "./tests/machine/cluster")},
		},
		{
			name: "shares-failover", shows: "the shares move to another machine while clients write", minutes: 5, cores: 0.8,
			run: []command{test("-timeout 30m -run "+shareFailoverTests, "./tests/machine/cluster")},
		},
		{
			name: "keys", shows: "new keys after a machine was stolen; the encryption of the network, with a packet capture", minutes: 7, cores: 1,
			run: []command{test("-timeout 30m -run "+keyTests, "./tests/machine/cluster")},
		},
		{
			name: "random", shows: "random operations and faults on three machines, with a fixed seed, against a model", minutes: 5, cores: 0.6,
			run: []command{test("-timeout 30m -run "+randomTests, "./tests/machine/cluster")},
		},
		{
			name: "web", shows: "the web page in Chromium: on a real cluster, and with axe-core on examples", minutes: 2, cores: 0.8,
			needs: []command{installBrowser},
			run:   []command{test("-timeout 30m", "./pkg/web"), test("-timeout 30m", "./tests/machine/web")},
		},
		{
			name: "faults", shows: "a cluster that breaks under the services", minutes: 2, cores: 0.4,
			run: []command{test("-timeout 20m", "./tests/csi/faults")},
		},
		{
			name: "s3", shows: "the gateway for S3, by clients that others wrote; backups of buckets", minutes: 7, cores: 0.4,
			run: []command{testModule("-timeout 20m", "tests/machine/s3")},
		},
		{
			name: "devices", shows: "disks and disk images on loop devices; preflight in network namespaces", minutes: 1.5, cores: 0.8,
			run: []command{
				test("-race -timeout 30m", "./pkg/disk", "./pkg/machine/supervisor/..."),
				test("-timeout 30m", "./pkg/control/preflight", "./pkg/disk/vdisk/inspect", "./tests/harness/loop", "./tests/run"),
				test("-timeout 30m", "./csi/attach/...", "./pkg/base/process", "./pkg/machine/members"),
				test("-timeout 30m -run Share|TestDeviceIs", "./pkg/cli/...", "./pkg/disk/vdisk"), // their unit tests take minutes
			},
		},
		{
			name: "charts", shows: "Helm charts and Kustomize in another namespace, and converted Rook files, on a real API server", minutes: 0.7,
			cores: 0.8, needs: []command{buildKubernetes},
			run: []command{test("-timeout 20m", "./tests/kube/charts")},
		},
		{
			name: "claims", shows: "snapshots, backups and restores of claims on a real API server, with the operator's permissions", minutes: 0.8,
			cores: 0.4, needs: []command{buildKubernetes},
			run: []command{test("-timeout 20m", "./pkg/kube/operator/backups")},
		},
		{
			name: "placement", shows: "placement plans carried out on a cluster of six OSDs", minutes: 1.5, cores: 0.5,
			run: []command{test("-timeout 20m", "./tests/machine/placement")},
		},
		{
			name: "crash", shows: "controller and node killed at points of their work", minutes: 3.3, cores: 0.8,
			cluster: true,
			run:     []command{test("-timeout 40m", "./tests/csi/crash")},
		},
	}
}
