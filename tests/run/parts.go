package main

// The tests of the main job. `make test` runs them, and `make test-system` runs the other tests of their packages.
const (
	lifeTests  = "^(TestLife|TestVolumesKeepTheirDataAfterARestart)$"
	manualTest = "^TestTheFirstStepsOfTheManual$"
)

// passphraseTests derive many keys with PBKDF2, which the race detector makes several times slower. They only wrap and unwrap keys, in one
// goroutine. `make test` runs them without the detector, and `make test-long PARTS=race` with it.
const passphraseTests = "^(TestAKeyOpensWithItsPassphraseAlone|TestADamagedKeyIsToldFromAWrongPassphrase)$"

var build = part{
	name: "build", shows: "the three programs", minutes: 0.3, cores: 2,
	run: []command{tool("make --no-print-directory build")},
}

// quickParts returns the parts of `make test`: the static checks, all unit tests, and the main job once on real Ceph. Any other test that
// needs a real system belongs in system.go.
func quickParts() []part {
	built, checked := []string{"build"}, []string{"check"}
	return []part{
		build,
		{
			name: "check", shows: "format, generated files, vet", minutes: 0.5, cores: 2, after: built,
			run: []command{tool("tests/check.sh"), tool("go vet ./...")},
		},
		{
			name: "race", shows: "unit tests of services, drivers and adapters, most with the race detector", minutes: 5.5, cores: 1,
			after: checked,
			run: []command{
				test("-race -timeout 30m -skip "+passphraseTests, concurrent...), test("-run "+passphraseTests, "./csi/kms"),
			},
		},
		{
			name: "rules", shows: "unit tests of placement, CRUSH, layouts, disk images and the command line; the charts; the Debian package",
			minutes: 9, cores: 1, after: checked,
			run: []command{
				test("-timeout 30m", computing...),
				testModule("", "deploy/monitoring/boards"),
				test("-timeout 10m -skip Reboot", "./tests/packaging/deb"), test("-run TestAllMembersMove", "./pkg/control/coordinator/raftnode"),
			},
		},
		{
			name: "lint", shows: "golangci-lint, actionlint and known vulnerabilities", minutes: 1, cores: 1, after: checked,
			run: []command{tool("make --no-print-directory lint")},
		},
		{
			name: "life", shows: "`holdfast up`, kills and restarts; an RBD and a CephFS volume keep their data", minutes: 2, cores: 0.5,
			after: built, quiet: true,
			run: []command{test("-timeout 20m -run "+lifeTests, "./tests/machine/single")},
		},
		{
			name: "ceph", shows: "the first steps of the manual, and the contract with a real cluster", minutes: 2, cores: 0.7,
			after: built, quiet: true, cluster: true,
			run: []command{test("-timeout 20m -run "+manualTest, "./tests/csi/volumes"), test("-race -timeout 20m", "./pkg/ceph/native")},
		},
		{
			name: "sanity", shows: "csi-sanity, the newest", minutes: 1, cores: 0.8, after: built, quiet: true, cluster: true,
			run: []command{test("-timeout 20m -run TestDriversPassCSISanity$/v5.6", "./tests/csi/sanity")},
		},
	}
}

// concurrent lists the packages in which goroutines share state. ./pkg/ceph/native is one too, but needs a cluster.
var concurrent = []string{
	"./cmd/...", "./csi/...", "./images/...", "./pkg/backup/bucket", "./pkg/backup/mirror/...", "./pkg/base/...", "./pkg/ceph",
	"./pkg/ceph/cephtest",
	"./pkg/ceph/config", "./pkg/ceph/daemon", "./pkg/ceph/headroom", "./pkg/ceph/osd", "./pkg/ceph/osd/backingfile", "./pkg/ceph/rescue",
	"./pkg/ceph/s3", "./pkg/ceph/survey", "./pkg/control/agent/...", "./pkg/control/coordinator", "./pkg/control/coordinator/coordinatorapi",
	"./pkg/control/coordinator/raftnode", "./pkg/control/pools", "./pkg/control/rebalance", "./pkg/control/support", "./pkg/disk",
	"./pkg/disk/enclosure", "./pkg/disk/filesystem", "./pkg/disk/lvm", "./pkg/disk/md", "./pkg/disk/nas", "./pkg/disk/partition/sfdisk",
	"./pkg/disk/raid/stacksteps", "./pkg/disk/signature", "./pkg/disk/smart", "./pkg/health/metrics", "./pkg/machine/datadir",
	"./pkg/machine/failover", "./pkg/machine/supervisor/...", "./pkg/web/backend", "./pkg/web/model",
}

// computing lists the remaining, CPU-bound packages. The race detector would slow them tenfold, so only `make test-long PARTS=race` uses it
// for them. `go test` starts packages in this order, so the slowest are first: they would otherwise run last, with a CPU idle.
var computing = []string{
	"./pkg/placement/...", "./pkg/cli/...", "./pkg/disk/vdisk/...", "./deploy/internal/licenses", "./pkg/backup", "./pkg/backup/browse",
	"./pkg/backup/restic", "./pkg/backup/retention", "./pkg/backup/schedule", "./pkg/ceph/changes", "./pkg/ceph/commands",
	"./pkg/ceph/config/cephconf", "./pkg/ceph/config/csiuser", "./pkg/ceph/osd/osdhold", "./pkg/ceph/rescue/rookstore", "./pkg/ceph/sizing",
	"./pkg/control/admin", "./pkg/control/coordinator/fsm", "./pkg/control/notify", "./pkg/control/preflight", "./pkg/control/rollout/...",
	"./pkg/disk/partition", "./pkg/disk/partition/edit", "./pkg/disk/raid/layout", "./pkg/disk/raid/stack", "./pkg/disk/usb", "./pkg/health",
	"./pkg/health/alerts", "./pkg/health/codes", "./pkg/health/pgstate", "./pkg/kube/...", "./pkg/machine/backups", "./pkg/machine/bench",
	"./pkg/machine/certstore/...", "./pkg/machine/child", "./pkg/machine/clientfile", "./pkg/machine/gateway", "./pkg/machine/keyrotation",
	"./pkg/machine/members", "./pkg/machine/mounts", "./pkg/machine/roster", "./pkg/machine/settingscopy", "./pkg/machine/shares",
	"./pkg/machine/volumeops", "./pkg/machine/webpage/...", "./pkg/share/...", "./pkg/web", "./pkg/web/accounts", "./tests/arch",
	"./tests/bench/...", "./tests/kube/backup", "./tests/kube/charts", "./tests/machine/model", "./tests/packaging/cli",
	"./tests/packaging/image", "./tests/run", "./tests/upgrade/holdfast/...",
}
