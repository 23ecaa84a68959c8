// Package arch enforces the import rules. Imports only point to lower layers; packages in the same layer may import each other only as the
// neighbours table allows.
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

// layers lists the packages from the top layer down. Every package of the module must be listed, except images and tests: those may import
// anything, and nothing may import them.
var layers = [][]string{
	{"cmd/holdfast", "cmd/holdfast-operator", "cmd/holdfast/manual", "cmd/holdfastd", "deploy/internal/generate", "deploy/internal/licenses"},
	// Services. They talk to each other over sockets, never by import.
	{"csi/admin", "csi/controller", "csi/identity", "csi/node", "pkg/agent", "pkg/agent/uplink", "pkg/cli", "pkg/coordinator", "pkg/operator",
		"pkg/standalone", "pkg/ui",
		"pkg/internal/operator/observe", "pkg/internal/operator/workloads", "pkg/internal/operator/identity", "pkg/internal/operator/approval",
		"pkg/internal/operator/notifications", "pkg/internal/operator/page", "pkg/internal/operator/keys",
		"pkg/internal/operator/disruption", "pkg/internal/operator/recovery", "pkg/internal/operator/resources",
		"pkg/internal/operator/rookswap", "pkg/internal/operator/mirrors"},
	// Drivers, which combine adapters.
	{"csi/attach", "csi/cephfs", "csi/imageio", "csi/rbd", "csi/registration", "pkg/cephd", "pkg/internal/admin/cluster",
		"pkg/internal/admin/support",
		"pkg/kubejoin", "pkg/ledger", "pkg/machine", "pkg/operator/pods", "pkg/osd", "pkg/pools", "pkg/preflight", "pkg/rebalance", "pkg/rescue",
		"pkg/stack/live", "pkg/internal/webui/uibackend", "pkg/internal/webui/web", "pkg/internal/certificates/certstore", "pkg/internal/notify",
		"pkg/internal/disks/nas", "pkg/internal/disks/diskgrow", "pkg/internal/kube/rookconvert", "pkg/internal/machines/clientfile",
		"pkg/internal/admin/reconcile", "pkg/internal/machines/roster", "pkg/internal/backups/backup", "pkg/internal/backups/backupapi",
		"pkg/internal/backups/protect", "pkg/internal/kube/evictions", "pkg/internal/kube/externalceph", "pkg/internal/kube/takeover",
		"pkg/internal/backups/backupjob", "pkg/internal/backups/claimbackup", "pkg/internal/disks/osdfile",
		"pkg/internal/supervisor/child", "pkg/internal/supervisor/gateway", "pkg/internal/supervisor/members",
		"pkg/internal/supervisor/mounts", "pkg/internal/supervisor/page", "pkg/internal/machines/sizing", "pkg/internal/machines/bench",
		"pkg/internal/supervisor/rotation", "pkg/internal/supervisor/settings", "pkg/internal/kube/cephclaims", "pkg/internal/kube/crushlabels",
		"pkg/internal/supervisor/shares", "pkg/internal/shares/shareserver", "pkg/internal/shares/sharestore", "pkg/internal/shares/claimshare",
		"pkg/internal/backups/browse", "pkg/internal/machines/volumeops", "pkg/internal/webui/uitasks",
		"pkg/internal/backups/snapdiff", "pkg/internal/backups/claimdiff", "pkg/internal/webui/accounts", "pkg/internal/disks/usbdisk",
		"pkg/internal/kube/takeoversteps", "pkg/internal/kube/monstore", "pkg/internal/kube/cephcsi",
		"pkg/internal/backups/mirror", "pkg/internal/backups/mirror/rbdcopy", "pkg/internal/backups/mirror/mirrorapi",
		"pkg/internal/backups/mirror/filecopy", "pkg/internal/backups/mirror/volumes", "pkg/kube/kubesupport"},
	// Adapters, each of which wraps one external dependency.
	{"deploy", "csi/attach/keeper", "csi/clustermap", "csi/fence", "csi/journal", "csi/kms", "csi/luks", "csi/nodelabels", "csi/record",
		"csi/server", "pkg/api/claims", "pkg/api/v1alpha1", "pkg/ceph", "pkg/ceph/dumps", "pkg/ceph/native", "pkg/ceph/survey", "pkg/certs",
		"pkg/command", "pkg/coordinator/raftnode", "pkg/csiclient", "pkg/daemon", "pkg/disk", "pkg/durable", "pkg/executor/journal",
		"pkg/filesystem", "pkg/gpt", "pkg/headroom", "pkg/internal/cephadmin", "pkg/internal/admin/cephtool", "pkg/internal/kube/kubectl",
		"pkg/internal/keys/passphrase", "pkg/internal/keys/csiuser", "pkg/lvm",
		"pkg/manual", "pkg/md", "pkg/metrics", "pkg/objectstore", "pkg/obs", "pkg/partition/edit", "pkg/process", "pkg/replaced",
		"pkg/rpc/agentapi", "pkg/rpc/coordinatorapi", "pkg/rpc/coordinatorapi/coordinatorv1", "pkg/rpc/localapi", "pkg/rpc/unixhttp",
		"pkg/rpc/volumeapi", "pkg/smart", "pkg/vdisk", "pkg/vdisk/inside", "pkg/vdisk/qcow2", "pkg/vdisk/raw", "pkg/vdisk/transfer",
		"pkg/vdisk/internal/blob", "pkg/vdisk/internal/osfile", "pkg/vdisk/internal/unpack", "pkg/vdisk/internal/vhd",
		"pkg/vdisk/vdi", "pkg/vdisk/vmdk", "pkg/internal/disks/bay", "pkg/internal/webui/overview",
		"pkg/internal/certificates/acmedns", "pkg/internal/certificates/tlscert", "pkg/internal/admin/dumpfile", "pkg/internal/machines/peer",
		"pkg/internal/certificates/revoked", "pkg/internal/machines/machineapi",
		"pkg/internal/kube/progress", "pkg/internal/kube/optional", "pkg/internal/backups/restic", "pkg/internal/disks/osdhold",
		"pkg/internal/files/filelock", "pkg/internal/files/pathid", "pkg/internal/machines/datadir", "pkg/internal/keys/keyexport",
		"pkg/internal/supervisor/wait", "pkg/internal/supervisor/listen", "pkg/internal/shares/shareapi", "pkg/internal/shares/floating",
		"pkg/internal/shares/sharefiles", "pkg/internal/shares/debianservers", "pkg/internal/backups/mirror/link", "pkg/userfile"},
	// Pure: no files, no network, no clock, no randomness.
	{"csi/capability", "csi/parameter", "csi/topology", "csi/volumeid", "pkg/coordinator/fsm", "pkg/crush", "pkg/disk/signature",
		"pkg/executor", "pkg/fleet", "pkg/flight", "pkg/health", "pkg/keylock", "pkg/layout", "pkg/obs/alerts", "pkg/obs/codes", "pkg/partition",
		"pkg/placement", "pkg/placement/osdmap", "pkg/plan", "pkg/poll", "pkg/stack", "pkg/vdisk/content", "pkg/internal/admin/cephjson",
		"pkg/internal/text/sizes", "pkg/internal/backups/retention", "pkg/internal/admin/cephconf", "pkg/internal/shares/share",
		"pkg/internal/admin/crushtypes", "pkg/internal/backups/changes", "pkg/internal/kube/takeoverstate", "pkg/internal/backups/mirror/frames",
		"pkg/internal/backups/mirror/content", "pkg/internal/files/filetree", "pkg/health/statusapi"},
	// The domain.
	{"pkg/fault", "pkg/internal/admin/pgstate", "pkg/internal/text/plural", "pkg/internal/text/shell", "pkg/storage"},
}

const (
	pureLayer   = 4
	domainLayer = 5
)

// neighbours maps a package to the packages in its own layer that may import it; "*" means all of them.
var neighbours = map[string][]string{
	"pkg/ceph":       {"csi/clustermap", "csi/fence", "csi/journal", "csi/record", "pkg/ceph/dumps", "pkg/ceph/native", "pkg/ceph/survey"},
	"pkg/ceph/dumps": {"pkg/ceph/survey"},

	"pkg/internal/files/filelock": {"*"},
	"pkg/internal/files/pathid":   {"*"},
	"pkg/userfile":                {"*"},
	"pkg/internal/cephadmin":      {"pkg/ceph/native", "pkg/ceph/survey", "pkg/headroom"},
	"pkg/pools":                   {"pkg/internal/admin/cluster"},

	"pkg/internal/notify": {"pkg/internal/admin/support", "pkg/internal/webui/uibackend", "pkg/internal/webui/uitasks"},

	"pkg/api/v1alpha1":            {"pkg/internal/kube/progress"},
	"pkg/internal/admin/cephjson": {"pkg/crush", "pkg/placement", "pkg/placement/osdmap"},

	"pkg/internal/backups/backup": {"pkg/internal/backups/backupapi", "pkg/internal/backups/backupjob",
		"pkg/internal/backups/claimbackup", "pkg/internal/backups/protect", "pkg/internal/backups/browse", "pkg/internal/webui/uitasks",
		"pkg/internal/backups/claimdiff", "pkg/internal/backups/mirror", "pkg/internal/backups/mirror/mirrorapi"},
	"pkg/internal/backups/snapdiff":  {"pkg/internal/backups/protect", "pkg/internal/backups/claimdiff"},
	"pkg/internal/backups/backupapi": {"pkg/internal/backups/protect", "pkg/internal/supervisor/page", "pkg/internal/webui/uitasks"},
	"pkg/internal/backups/backupjob": {"pkg/internal/backups/claimbackup"},

	"pkg/metrics": {"pkg/ceph/survey"},
	"csi/fence":   {"csi/clustermap"},
	"csi/kms":     {"csi/clustermap", "csi/record", "pkg/internal/keys/keyexport"},
	"csi/journal": {"csi/clustermap", "csi/record"},
	"pkg/agent":   {"pkg/agent/uplink"},
	"pkg/command": {"*"},
	"pkg/daemon": { // for the key format, paths in a pod, and the users' names
		"pkg/ceph/native", "pkg/internal/kube/kubectl", "pkg/internal/keys/csiuser", "pkg/rpc/agentapi", "pkg/rpc/localapi",
	},
	"pkg/internal/kube/rookconvert": {"pkg/internal/kube/takeover"},
	"pkg/internal/kube/takeover":    {"pkg/internal/kube/takeoversteps"},
	"pkg/internal/kube/cephcsi":     {"pkg/internal/kube/takeoversteps"},
	"pkg/internal/kube/monstore":    {"pkg/rescue"},

	"pkg/internal/keys/csiuser":   {"pkg/ceph/native"},
	"pkg/internal/keys/keyexport": {"pkg/internal/kube/kubectl"},
	"pkg/durable":                 {"*"},
	"pkg/obs":                     {"*"},
	"pkg/keylock":                 {"pkg/flight"},
	"pkg/process":                 {"deploy", "csi/attach/keeper", "pkg/replaced", "pkg/rpc/localapi", "pkg/internal/machines/datadir"},
	"pkg/cephd": { // for the list of monitors, and the daemons' stores and sockets
		"pkg/operator/pods", "pkg/rescue", "pkg/internal/admin/reconcile", "pkg/internal/machines/roster", "pkg/internal/supervisor/members",
		"pkg/internal/kube/cephclaims", "pkg/internal/shares/shareserver", "pkg/internal/supervisor/mounts", "pkg/internal/kube/monstore",
	},
	"pkg/internal/machines/roster": {
		"pkg/internal/supervisor/members", "pkg/internal/supervisor/rotation", "pkg/internal/supervisor/shares",
	},
	"pkg/internal/shares/shareserver": {
		"pkg/internal/supervisor/shares", "pkg/internal/shares/sharestore", "pkg/internal/shares/claimshare",
	},
	"pkg/internal/shares/sharestore":      {"pkg/internal/supervisor/shares", "pkg/internal/shares/claimshare"},
	"pkg/internal/admin/reconcile":        {"pkg/internal/supervisor/members"},
	"pkg/internal/certificates/certstore": {"pkg/internal/supervisor/gateway", "pkg/internal/supervisor/page"},
	"pkg/internal/webui/uibackend":        {"pkg/internal/supervisor/page", "pkg/internal/webui/uitasks", "pkg/internal/webui/accounts"},
	"pkg/internal/webui/accounts":         {"pkg/internal/supervisor/page"},
	"pkg/internal/disks/usbdisk":          {"pkg/internal/backups/protect", "pkg/internal/webui/uitasks", "pkg/machine"},
	"pkg/internal/machines/clientfile":    {"pkg/internal/supervisor/mounts"},
	"pkg/internal/supervisor/child": {
		"pkg/internal/supervisor/gateway", "pkg/internal/supervisor/page", "pkg/internal/supervisor/shares",
	},
	"pkg/internal/supervisor/listen": {
		"pkg/internal/supervisor/gateway", "pkg/internal/supervisor/page", "pkg/internal/shares/shareserver",
	},
	"pkg/internal/supervisor/gateway": {"pkg/internal/supervisor/members"}, // for the name of its daemon
	"pkg/rescue":                      {"pkg/operator/pods"},
	"pkg/certs": {
		"pkg/coordinator/raftnode", "pkg/metrics", "pkg/rpc/coordinatorapi", "pkg/internal/certificates/revoked",
	},
	"pkg/internal/certificates/revoked": {"pkg/coordinator/raftnode"},
	"pkg/internal/disks/osdfile":        {"pkg/internal/supervisor/child"},

	"pkg/rpc/coordinatorapi/coordinatorv1": {"pkg/rpc/coordinatorapi", "pkg/internal/machines/machineapi"},
	"pkg/preflight": { // to check free space, ports and packages
		"pkg/cephd", "pkg/internal/disks/osdfile", "pkg/internal/supervisor/gateway", "pkg/internal/supervisor/listen",
		"pkg/internal/shares/shareserver", "pkg/internal/kube/monstore",
	},
	"pkg/rpc/unixhttp": {
		"csi/server", "pkg/metrics", "pkg/rpc/agentapi", "pkg/rpc/localapi", "pkg/rpc/volumeapi", "pkg/internal/webui/overview",
	},

	"pkg/rpc/volumeapi": {"pkg/csiclient", "pkg/rpc/agentapi", "pkg/internal/webui/overview",
		"pkg/internal/keys/keyexport"},
	"pkg/rpc/localapi":                      {"pkg/internal/webui/overview", "pkg/internal/machines/machineapi"},
	"pkg/internal/machines/peer":            {"pkg/internal/machines/machineapi", "pkg/internal/shares/shareapi"},
	"pkg/internal/backups/mirror/rbdcopy":   {"pkg/internal/backups/mirror/volumes"},
	"pkg/internal/backups/mirror/filecopy":  {"pkg/internal/backups/mirror/volumes"},
	"pkg/internal/backups/mirror/volumes":   {"pkg/internal/backups/mirror"},
	"pkg/internal/backups/mirror/mirrorapi": {"pkg/internal/backups/mirror"},
	"pkg/internal/backups/mirror/content":   {"pkg/internal/backups/mirror/frames"},
	"csi/cephfs":                            {"pkg/internal/backups/mirror/volumes"},
	"csi/controller":                        {"pkg/internal/operator/mirrors"}, // its sockets are in another pod
	"pkg/smart":                             {"pkg/rpc/agentapi"},
	"pkg/rpc/agentapi":                      {"pkg/internal/webui/overview"},
	"pkg/health":                            {"pkg/health/statusapi"},
	"pkg/internal/admin/cluster": {"pkg/internal/webui/uibackend", "pkg/internal/admin/reconcile", "pkg/internal/supervisor/members",
		"pkg/internal/supervisor/rotation", "pkg/internal/supervisor/mounts", "pkg/internal/shares/sharestore",
		"pkg/internal/kube/crushlabels", "pkg/internal/kube/cephclaims", "pkg/internal/kube/externalceph"},

	"pkg/internal/machines/sizing": {"pkg/cephd", "pkg/osd", "pkg/preflight", "pkg/internal/supervisor/child", "pkg/internal/disks/osdfile"},

	"pkg/kubejoin": {"pkg/internal/machines/clientfile", "pkg/internal/backups/claimdiff"},
	"csi/rbd":      {"pkg/internal/backups/snapdiff", "pkg/internal/backups/mirror/volumes"},
	"pkg/ledger":   {"pkg/cephd", "pkg/internal/admin/support", "pkg/machine"},
	"pkg/osd": {"pkg/internal/admin/cluster", "pkg/internal/webui/uibackend", "pkg/machine",
		"pkg/rescue", "pkg/internal/kube/cephclaims"},
	"pkg/stack/live": {"pkg/machine"},

	"pkg/partition/edit": {"pkg/vdisk/inside"},
	"pkg/vdisk/qcow2":    {"pkg/vdisk"},
	"pkg/vdisk/raw":      {"pkg/vdisk", "pkg/vdisk/inside", "pkg/vdisk/internal/unpack", "pkg/vdisk/vmdk"},
	"pkg/vdisk/transfer": {"pkg/vdisk"},
	"pkg/vdisk/vdi":      {"pkg/vdisk"},
	"pkg/vdisk/vmdk":     {"pkg/vdisk"},

	"pkg/vdisk/internal/blob":       {"*"}, // Go limits internal packages to pkg/vdisk
	"pkg/vdisk/internal/osfile":     {"*"},
	"pkg/vdisk/internal/unpack":     {"pkg/vdisk"},
	"pkg/vdisk/internal/vhd":        {"pkg/vdisk"},
	"pkg/obs/codes":                 {"pkg/health", "pkg/obs/alerts"},
	"pkg/crush":                     {"pkg/internal/admin/crushtypes", "pkg/placement", "pkg/placement/osdmap"},
	"pkg/placement":                 {"pkg/health"},
	"pkg/placement/osdmap":          {"pkg/placement"},
	"pkg/partition":                 {"pkg/disk/signature"},
	"pkg/layout":                    {"pkg/stack"},
	"pkg/plan":                      {"pkg/coordinator/fsm", "pkg/executor", "pkg/stack"},
	"pkg/executor":                  {"pkg/coordinator/fsm"},
	"pkg/internal/kube/crushlabels": {"pkg/internal/kube/cephclaims"},
	"pkg/operator/pods":             {"pkg/internal/kube/cephclaims", "pkg/internal/shares/claimshare", "pkg/internal/kube/evictions"},

	"pkg/internal/backups/browse":     {"pkg/internal/backups/protect", "pkg/internal/webui/uitasks"},
	"pkg/internal/machines/volumeops": {"pkg/internal/backups/protect", "pkg/internal/webui/uitasks", "pkg/internal/supervisor/shares"},
	"pkg/internal/backups/protect":    {"pkg/internal/webui/uitasks", "pkg/internal/supervisor/page"},
	"pkg/internal/webui/uitasks":      {"pkg/internal/supervisor/page"},
	"pkg/internal/admin/support":      {"pkg/internal/supervisor/page", "pkg/kube/kubesupport"},
	"pkg/internal/shares/shareapi":    {"pkg/internal/webui/overview"},
	"pkg/rpc/coordinatorapi":          {"pkg/internal/machines/machineapi"},
}

// outside lists, for each external module, the only packages that may import it.
var outside = map[string][]string{
	"github.com/ceph/go-ceph":             {"pkg/ceph/native", "pkg/objectstore"},
	"github.com/spf13/cobra":              {"cmd/holdfast", "cmd/holdfastd", "pkg/cli", "pkg/manual"},
	"github.com/prometheus/client_golang": {"csi/server", "pkg/agent", "pkg/coordinator", "pkg/metrics"},
	"os/exec":                             {"pkg/command", "csi/attach/keeper", "pkg/preflight", "pkg/cli"},
	"sigs.k8s.io/controller-runtime": {
		"cmd/holdfast-operator", "pkg/operator", "pkg/internal/backups/claimbackup", "pkg/internal/kube/cephclaims",
		"pkg/internal/shares/claimshare", "pkg/internal/backups/claimdiff",
		"pkg/internal/kube/evictions",
	},
	"k8s.io/client-go":                 {"pkg/operator", "pkg/internal/backups/claimbackup"},
	"github.com/nicksnyder/go-i18n":    {"pkg/internal/webui/web"},
	"C":                                {"pkg/ceph/native"},
	"github.com/hashicorp/raft":        {"pkg/coordinator/raftnode"},
	"github.com/hashicorp/raft-boltdb": {"pkg/coordinator/raftnode"},
	"golang.org/x/crypto/acme":         {"pkg/internal/certificates/acmedns"},
	"github.com/pquerna/otp":           {"pkg/internal/webui/accounts"},
	"github.com/wneessen/go-mail":      {"pkg/internal/notify"},
	"github.com/google/cel-go":         {"pkg/internal/kube/rookconvert"},
	"github.com/hashicorp/vault":       {"csi/kms"},
	"github.com/brutella/dnssd":        {"pkg/internal/shares/shareserver"},
	"github.com/ulikunitz/xz":          {"pkg/vdisk/internal/unpack"},
}

// impure lists the imports that pure packages must not have.
var impure = []string{"os", "net", "net/http", "math/rand", "math/rand/v2", "crypto/rand", "os/exec", "io/ioutil"}

type pkg struct {
	ImportPath, Dir string
	Imports         []string
	GoFiles         []string
}

func packages(t *testing.T) map[string]pkg {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Dir,Imports,GoFiles", "./...")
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
		if !offLayers(name) && len(p.GoFiles) > 0 {
			all[name] = p
		}
	}
	return all
}

// offLayers reports whether a package is outside the layers: tests, test suites and image tools.
func offLayers(name string) bool {
	return strings.HasPrefix(name, "tests/") || strings.HasPrefix(name, "images/") || strings.HasSuffix(name, "test")
}

func layerOf(name string) int {
	return slices.IndexFunc(layers, func(names []string) bool { return slices.Contains(names, name) })
}

func TestImportsPointDown(t *testing.T) {
	all := packages(t)
	for name, p := range all {
		from := layerOf(name)
		if from < 0 {
			t.Errorf("%s has no layer: give it one in tests/arch", name)
			continue
		}
		for _, path := range p.Imports {
			imported, own := strings.CutPrefix(path, module)
			if !own {
				continue
			}
			to := layerOf(imported)
			switch {
			case offLayers(imported):
				t.Errorf("%s imports %s, which is for tests", name, imported)
			case to > from:
			case to == from && mayMeet(name, imported):
			default:
				t.Errorf("%s imports %s: imports point down only", name, imported)
			}
		}
	}
	for _, names := range layers {
		for _, name := range names {
			if _, ok := all[name]; !ok {
				t.Errorf("the layers name %s, which is not there", name)
			}
		}
	}
}

// operatorBases lists the packages that all parts of the operator may import. Each may import those before it.
var operatorBases = []string{"observe", "workloads", "identity", "approval"}

const operatorParts = "pkg/internal/operator/"

func mayMeet(from, to string) bool {
	if imported, isPart := strings.CutPrefix(to, operatorParts); isPart {
		importer, isPart := strings.CutPrefix(from, operatorParts)
		base, own := slices.Index(operatorBases, imported), slices.Index(operatorBases, importer)
		return from == "pkg/operator" || isPart && base >= 0 && (own < 0 || own > base)
	}
	return slices.Contains(neighbours[to], from) || slices.Contains(neighbours[to], "*")
}

func TestOutsideThingsHaveOneDoor(t *testing.T) {
	for name, p := range packages(t) {
		for _, path := range p.Imports {
			for object, doors := range outside {
				isOperator := strings.HasPrefix(name, operatorParts) && slices.Contains(doors, "pkg/operator")
				if (path == object || strings.HasPrefix(path, object+"/")) && !slices.Contains(doors, name) && !isOperator {
					t.Errorf("%s imports %s: only %v may", name, path, doors)
				}
			}
		}
	}
}

func TestPurePackagesArePure(t *testing.T) {
	for name, p := range packages(t) {
		layer := layerOf(name)
		if layer < pureLayer {
			continue
		}
		for _, path := range p.Imports {
			if slices.Contains(impure, path) {
				t.Errorf("%s is pure and imports %s", name, path)
			}
			if layer == domainLayer && strings.Contains(path, ".") && !strings.HasPrefix(path, "google.golang.org/grpc/") {
				t.Errorf("%s is of the domain and imports %s", name, path)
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
