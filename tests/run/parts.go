package main

import "slices"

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
				test("-timeout 30m", slices.Concat(computing, []string{"./pkg/internal/backups/claimbackup", "./pkg/internal/webui/web"})...),
				testModule("", "deploy/monitoring/boards"),
				test("-timeout 10m -skip Reboot", "./tests/package"), test("-run TestAllMembersMove", "./pkg/coordinator/raftnode"),
			},
		},
		{
			name: "lint", shows: "golangci-lint, actionlint and known vulnerabilities", minutes: 1, cores: 1, after: checked,
			run: []command{tool("make --no-print-directory lint")},
		},
		{
			name: "life", shows: "`holdfast up`, kills and restarts; an RBD and a CephFS volume keep their data", minutes: 2, cores: 0.5,
			after: built, quiet: true,
			run: []command{test("-timeout 20m -run "+lifeTests, "./tests/standalone")},
		},
		{
			name: "ceph", shows: "the first steps of the manual, and the contract with a real cluster", minutes: 2, cores: 0.7,
			after: built, quiet: true, cluster: true,
			run: []command{test("-timeout 20m -run "+manualTest, "./tests/volumes"), test("-race -timeout 20m", "./pkg/ceph/native")},
		},
		{
			name: "sanity", shows: "csi-sanity, the newest", minutes: 1, cores: 0.8, after: built, quiet: true, cluster: true,
			run: []command{test("-timeout 20m -run TestDriversPassCSISanity$/v5.6", "./tests/sanity")},
		},
	}
}

// concurrent lists the packages in which goroutines share state. ./pkg/ceph/native is one too, but needs a cluster.
var concurrent = []string{
	"./cmd/...", "./csi/...", "./images/...", "./pkg/agent/...", "./pkg/cephd", "./pkg/certs", "./pkg/command",
	"./pkg/ceph", "./pkg/ceph/cephtest", "./pkg/ceph/dumps", "./pkg/ceph/survey",
	"./pkg/coordinator", "./pkg/coordinator/raftnode", "./pkg/csiclient", "./pkg/daemon",
	"./pkg/disk/...", "./pkg/durable", "./pkg/executor/...", "./pkg/filesystem", "./pkg/flight", "./pkg/gpt", "./pkg/headroom",
	"./pkg/internal/admin/support", "./pkg/keylock", "./pkg/ledger", "./pkg/lvm", "./pkg/machine", "./pkg/md", "./pkg/metrics",
	"./pkg/objectstore", "./pkg/osd", "./pkg/pools", "./pkg/process", "./pkg/rebalance", "./pkg/replaced", "./pkg/rescue", "./pkg/rpc/...",
	"./pkg/smart", "./pkg/stack/live", "./pkg/standalone", "./pkg/userfile",
	"./pkg/internal/files/pathid", "./pkg/internal/machines/datadir", "./pkg/internal/keys/keyexport", "./pkg/internal/disks/osdfile",
	"./pkg/internal/disks/bay", "./pkg/internal/files/filelock", "./pkg/internal/disks/nas", "./pkg/internal/webui/overview",
	"./pkg/internal/webui/uibackend", "./pkg/ui", "./pkg/internal/backups/mirror/...",
}

// computing lists the remaining, CPU-bound packages. The race detector would slow them tenfold, so only `make test-long PARTS=race` uses it
// for them. `go test` starts packages in this order, so the slowest are first: they would otherwise run last, with a CPU idle.
var computing = []string{
	"./pkg/placement/...", "./pkg/cli", "./pkg/vdisk/...", "./deploy/internal/licenses",
	"./pkg/api/...", "./pkg/coordinator/fsm", "./pkg/crush/...", "./pkg/fault", "./pkg/fleet", "./pkg/health",
	"./pkg/internal/certificates/acmedns/...", "./pkg/internal/certificates/certstore", "./pkg/internal/certificates/tlscert/...",
	"./pkg/internal/cephadmin/...", "./pkg/internal/admin/cluster", "./pkg/internal/kube/kubectl", "./pkg/internal/keys/passphrase",
	"./pkg/internal/keys/csiuser", "./pkg/internal/admin/pgstate",
	"./pkg/internal/admin/cephconf", "./pkg/internal/admin/crushtypes", "./pkg/internal/machines/sizing", "./pkg/internal/machines/bench",
	"./pkg/internal/notify/...", "./pkg/internal/admin/cephjson", "./pkg/internal/admin/dumpfile", "./pkg/internal/text/sizes",
	"./pkg/internal/kube/rookconvert", "./pkg/internal/kube/takeover", "./pkg/internal/kube/cephclaims", "./pkg/internal/kube/crushlabels",
	"./pkg/internal/kube/monstore", "./pkg/internal/kube/evictions", "./pkg/internal/kube/externalceph",
	"./pkg/internal/machines/clientfile", "./pkg/internal/machines/roster", "./pkg/internal/machines/peer",
	"./pkg/internal/admin/reconcile", "./pkg/internal/machines/machineapi",
	"./pkg/internal/text/plural", "./pkg/internal/text/shell", "./pkg/kubejoin", "./pkg/layout", "./pkg/manual", "./pkg/obs/...",
	"./pkg/operator/...", "./pkg/internal/operator/...",
	"./pkg/partition/...", "./pkg/plan", "./pkg/preflight", "./pkg/stack", "./pkg/storage",
	"./pkg/internal/backups/backup", "./pkg/internal/backups/protect", "./pkg/internal/backups/retention", "./pkg/internal/supervisor/...",
	"./pkg/internal/backups/changes",
	"./pkg/internal/backups/backupjob/...", "./tests/bench/start", "./tests/charts", "./tests/kube/backup", "./tests/model",
	"./pkg/internal/disks/diskgrow", "./pkg/internal/disks/osdhold", "./tests/arch", "./tests/dist", "./tests/image", "./tests/kept/...",
	"./tests/run", "./tests/bench/settings", "./pkg/internal/certificates/revoked", "./pkg/internal/shares/...",
	"./pkg/internal/backups/browse", "./pkg/internal/backups/restic", "./pkg/internal/machines/volumeops",
	"./pkg/internal/webui/uitasks", "./pkg/internal/webui/accounts", "./pkg/internal/disks/usbdisk",
}
