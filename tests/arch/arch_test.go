// Package arch enforces the order of the subjects, and the other rules of CONTRIBUTING.md that a program can check.
package arch

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/holdfast-storage/holdfast/"

// subjects lists the folders in their order. A package imports only its own subject, and those in earlier rows.
var subjects = [][]string{
	{"pkg/base"},
	{"deploy"},
	{"pkg/placement"},
	{"pkg/health"},
	{"pkg/disk"},
	{"pkg/ceph"},
	{"csi"},
	{"pkg/control"},
	{"pkg/share"},
	{"pkg/backup"},
	{"pkg/web"},
	{"pkg/machine", "pkg/kube"},
	{"pkg/cli"},
}

// pure lists the packages that decide without files, network, clock or randomness.
var pure = []string{
	"csi/request/capability", "csi/request/parameter", "csi/request/topology", "csi/volumeid", "pkg/backup/mirror/content",
	"pkg/backup/retention", "pkg/base/clusterversion", "pkg/base/fault", "pkg/base/keylock", "pkg/base/plan", "pkg/base/plan/executor",
	"pkg/base/plural", "pkg/base/shell", "pkg/base/storage", "pkg/base/wait", "pkg/ceph/changes", "pkg/ceph/config/cephconf",
	"pkg/ceph/filetree", "pkg/cli/sizes", "pkg/control/coordinator/fsm", "pkg/control/rollout/decide", "pkg/disk/partition",
	"pkg/disk/raid/layout",
	"pkg/disk/raid/stack", "pkg/disk/signature", "pkg/disk/vdisk/content", "pkg/health", "pkg/health/alerts", "pkg/health/codes",
	"pkg/health/pgstate", "pkg/health/statusapi", "pkg/kube/rook/state", "pkg/placement", "pkg/placement/cephjson", "pkg/placement/crush",
	"pkg/placement/osdmap", "pkg/share",
}

// outside lists, for each external module, the only packages that may import it. A name that ends in "/" includes the subfolders.
var outside = map[string][]string{
	"github.com/ceph/go-ceph":             {"pkg/ceph/native", "pkg/ceph/s3"},
	"github.com/spf13/cobra":              {"cmd/holdfast", "cmd/holdfastd", "pkg/cli/"},
	"github.com/prometheus/client_golang": {"csi/server", "pkg/control/agent", "pkg/control/coordinator", "pkg/health/metrics"},
	"os/exec":                             {"pkg/base/command", "csi/attach/attachd", "pkg/control/preflight", "pkg/cli/"},
	"sigs.k8s.io/controller-runtime":      {"cmd/holdfast-operator", "pkg/kube/operator/", "pkg/kube/rook/swap"},
	"k8s.io/client-go":                    {"pkg/kube/operator/", "pkg/kube/rook/swap"},
	"github.com/nicksnyder/go-i18n":       {"pkg/web"},
	"C":                                   {"pkg/ceph/native", "pkg/ceph/libcephfs"},
	"github.com/hashicorp/raft":           {"pkg/control/coordinator/raftnode"},
	"github.com/hashicorp/raft-boltdb":    {"pkg/control/coordinator/raftnode"},
	"golang.org/x/crypto/acme":            {"pkg/machine/certstore/acme"},
	"github.com/pquerna/otp":              {"pkg/web/accounts"},
	"github.com/wneessen/go-mail":         {"pkg/control/notify"},
	"github.com/google/cel-go":            {"pkg/kube/rook/convert"},
	"github.com/hashicorp/vault":          {"csi/kms"},
	"github.com/brutella/dnssd":           {"pkg/share/shareserver"},
	"github.com/ulikunitz/xz":             {"pkg/disk/vdisk/unpack"},
	"github.com/diskfs/go-diskfs":         {"pkg/disk/partition"},

	"github.com/google/go-containerregistry": {"images/archive"},
}

// impure lists the imports that pure packages must not have.
var impure = []string{"os", "net", "net/http", "math/rand", "math/rand/v2", "crypto/rand", "os/exec", "io/ioutil"}

type pkg struct {
	ImportPath, Dir, Doc string
	Imports              []string
	GoFiles, CgoFiles    []string
}

func packages(t *testing.T) map[string]pkg {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Dir,Doc,Imports,GoFiles,CgoFiles", "./...")
	cmd.Dir = filepath.Join("..", "..")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	all := map[string]pkg{}
	decoder := json.NewDecoder(strings.NewReader(string(out)))
	for decoder.More() {
		var p pkg
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		name := strings.TrimPrefix(p.ImportPath, module)
		if !isTestSupport(name) && len(p.GoFiles) > 0 {
			all[name] = p
		}
	}
	return all
}

// isTestSupport reports whether a package only serves tests or builds images. It may import anything, and the product never imports it.
func isTestSupport(name string) bool {
	return strings.HasPrefix(name, "tests/") || strings.HasPrefix(name, "images/") || strings.Contains(name+"/", "test/")
}

func isWithin(name, folder string) bool { return strings.HasPrefix(name+"/", folder+"/") }

// isProgram reports whether a package is a main package, which may import any subject.
func isProgram(name string) bool { return isWithin(name, "cmd") || isWithin(name, "deploy/internal") }

// subjectOf returns a package's folder in subjects and its row, or -1.
func subjectOf(name string) (folder string, row int) {
	for row, folders := range subjects {
		if i := slices.IndexFunc(folders, func(folder string) bool { return isWithin(name, folder) }); i >= 0 {
			return folders[i], row
		}
	}
	return "", -1
}

func TestImportsFollowTheOrderOfSubjects(t *testing.T) {
	for name, p := range packages(t) {
		own, row := subjectOf(name)
		if row < 0 && !isProgram(name) {
			t.Errorf("%s is in no subject's folder", name)
		}
		for _, path := range p.Imports {
			imported, isOwn := strings.CutPrefix(path, module)
			switch other, otherRow := subjectOf(imported); {
			case !isOwn:
			case isTestSupport(imported):
				t.Errorf("%s imports %s, which is for tests", name, imported)
			case !isProgram(name) && other != own && otherRow >= row:
				t.Errorf("%s imports %s: %s may not import %s", name, imported, own, other)
			}
		}
	}
}

func TestOutsideThingsHaveOneDoor(t *testing.T) {
	for name, p := range packages(t) {
		isDoor := func(door string) bool {
			return name == door || strings.HasSuffix(door, "/") && strings.HasPrefix(name+"/", door)
		}
		for _, path := range p.Imports {
			for object, doors := range outside {
				if isWithin(path, object) && !slices.ContainsFunc(doors, isDoor) {
					t.Errorf("%s imports %s: only %v may", name, path, doors)
				}
			}
		}
	}
}

func TestPurePackagesArePure(t *testing.T) {
	all := packages(t)
	for _, name := range pure {
		p, exists := all[name]
		if !exists {
			t.Errorf("the pure package %s does not exist", name)
		}
		for _, path := range p.Imports {
			if imported, isOwn := strings.CutPrefix(path, module); slices.Contains(impure, path) || isOwn && !slices.Contains(pure, imported) {
				t.Errorf("%s is pure and imports %s", name, path)
			}
		}
		for _, file := range p.GoFiles {
			readsClock(t, filepath.Join(p.Dir, file))
		}
	}
}

// readsClock reports calls of time.Now, time.Since and time.Sleep.
func readsClock(t *testing.T, file string) {
	t.Helper()
	tree, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(tree, func(n ast.Node) bool {
		selector, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if x, ok := selector.X.(*ast.Ident); ok && x.Name == "time" &&
			slices.Contains([]string{"Now", "Since", "Until", "Sleep"}, selector.Sel.Name) {
			t.Errorf("%s reads the clock: time.%s", file, selector.Sel.Name)
		}
		return true
	})
}

func TestProductionCodeDoesNotSleep(t *testing.T) {
	for _, p := range packages(t) {
		for _, file := range p.GoFiles {
			path := filepath.Join(p.Dir, file)
			tree, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(tree, func(n ast.Node) bool {
				selector, ok := n.(*ast.SelectorExpr)
				if ok && selector.Sel.Name == "Sleep" {
					t.Errorf("%s sleeps: wait on a timer and the context", path)
				}
				return true
			})
		}
	}
}
