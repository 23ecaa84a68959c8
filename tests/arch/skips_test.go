package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// ownSkips lists the files that may skip a test also in CI, with the reason.
var ownSkips = map[string]string{
	"csi/node/nodetest/adopt.go":                 "a client of a cluster may not blocklist",
	"pkg/cli/image_export_test.go":               "the child process of other tests",
	"pkg/control/coordinator/fsm/stored_test.go": "writes test data on request",
	"pkg/disk/vdisk/clone_test.go":               "the host's kernel may lack XFS",
	"pkg/disk/vdisk/writeback_test.go":           "the host's kernel may lack RWF_DONTCACHE",
	"pkg/placement/crush/hash_test.go":           "the processor may lack AVX2",
	"pkg/placement/crush/peer_test.go":           "benchmarks",
	"pkg/placement/oracle_test.go":               "runs without the race detector",
	"pkg/web/gallery_test.go":                    "takes screenshots on request",
	"tests/csi/crash/soak_test.go":               "a long part of its own",
	"tests/kernel/disks/suite_test.go":           "the guest's kernel may not produce the case",
	"tests/kube/client_test.go":                  "a long part of its own",
	"tests/kube/cluster/nodes_test.go":           "a long part of its own",
	"tests/kube/conformance_test.go":             "long parts of their own",
	"tests/kube/main_test.go":                    "TestMain fails in CI",
	"tests/kube/operator/main_test.go":           "-short",
	"tests/machine/placement/placement_test.go":  "a cluster that the developer supplies",
	"tests/packaging/cli/dist_test.go":           "wine needs amd64",
}

// A test that skips because a program or a permission is missing would pass in CI without checking anything.
func TestSkipsFailInCI(t *testing.T) {
	checked := func(path string) bool {
		return !isWithin(path, "tests/harness/tier") && !isWithin(path, "tests/machine/s3") // that module has its own copy of tier.Missing
	}
	used := map[string]bool{}
	eachSelector(t, checked, func(at token.Position, x ast.Expr, name string, called bool) {
		receiver := types.ExprString(x)
		if !called || !slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, name) ||
			!slices.Contains([]string{"t", "b", "f", "tb"}, receiver[strings.LastIndex(receiver, ".")+1:]) {
			return
		}
		path := strings.TrimPrefix(at.Filename, "../../")
		used[path] = true
		if ownSkips[path] == "" {
			t.Errorf("%s: use tier.Missing, tier.NeedPrograms or tier.NeedRoot", at)
		}
	})
	for path := range ownSkips {
		if !used[path] {
			t.Errorf("%s skips nothing: remove it from ownSkips", path)
		}
	}
}
