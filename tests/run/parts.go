package main

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
)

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
			name: "race", shows: "most unit tests, with the race detector", minutes: 5.5, cores: 1,
			after: checked,
			run: []command{
				test("-race -timeout 30m -skip "+passphraseTests, unitTested()...), test("-run "+passphraseTests, "./csi/kms"),
			},
		},
		{
			name: "rules", shows: "unit tests of placement, CRUSH, layouts, disk images and the command line; the charts; the Debian package",
			minutes: 9, cores: 1, after: checked,
			run: []command{
				test("-timeout 30m", withoutRace...),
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

// needsCluster is tested by the part "ceph", with the race detector.
const needsCluster = "./pkg/ceph/native"

// withoutRace lists the exceptions from the race detector: CPU-bound packages, which it would slow tenfold, and the tests of tools. Only
// `make test-long PARTS=race` uses it for them. `go test` starts packages in this order, so the slowest are first: they would otherwise run
// last, with a CPU idle.
var withoutRace = []string{
	"./pkg/placement/...", "./pkg/cli/...", "./pkg/disk/vdisk/...", "./pkg/kube/operator", "./pkg/kube/operator/keyrotation",
	"./pkg/kube/operator/devicesets", "./pkg/kube/api/v1alpha1", "./deploy/internal/licenses", "./pkg/backup", "./pkg/backup/restic",
	"./pkg/control/coordinator/fsm", "./pkg/disk/partition/edit", "./pkg/disk/raid/layout", "./pkg/disk/raid/stack", "./pkg/web",
	"./pkg/web/accounts", "./tests/arch", "./tests/bench/...", "./tests/kube/backup", "./tests/kube/charts", "./tests/machine/model",
	"./tests/packaging/cli", "./tests/packaging/image", "./tests/run", "./tests/upgrade/holdfast/...",
}

// unitTested returns the product's other packages that have tests, so a new one gets the race detector.
func unitTested() (list []string) {
	others := test("", slices.Concat(withoutRace, []string{needsCluster})...)
	for _, top := range []string{"cmd", "csi", "images", "pkg"} {
		// TestEveryPackageIsTested fails if a directory cannot be read.
		_ = fs.WalkDir(os.DirFS(checkout.Path(".")), top, func(file string, _ fs.DirEntry, err error) error {
			if name := "./" + path.Dir(file); strings.HasSuffix(file, "_test.go") && !others.covers(name) && !slices.Contains(list, name) {
				list = append(list, name)
			}
			return err
		})
	}
	return list
}
