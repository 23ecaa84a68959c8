// Package sanity runs the CSI project's conformance suite, csi-sanity, against both drivers on the real Ceph cluster. Each version of the
// suite runs once against services that stay up. The newest version runs a second time, with the controller and node service killed and
// restarted before every call.
package sanity

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/services"
)

// suites maps each csi-sanity version to the directory where it is built. One version tests CSI spec v1.12.0, which Kubernetes 1.36 uses,
// and the newest version tests spec v1.13.0.
var suites = map[string]string{
	"v5.4.0": "../../kube/build",
	"v5.6.0": newest,
}

const newest = "./newest"

// build compiles a suite's program.
func build(t *testing.T, suite string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "csi-sanity")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", program, "github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity")
	cmd.Dir, cmd.Env = suite, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=false")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build csi-sanity: %v\n%s", err, out)
	}
	return program
}

// notAnnounced matches the names and messages of the specs that csi-sanity skips because the driver does not announce a capability
// (docs/development/coverage.md, csi-sanity). Any other skipped spec fails the test.
var notAnnounced = regexp.MustCompile(
	`(?i)modify ?volume|SNAPSHOT_ACCESSIBILITY|StorageHealth|VolumeHealth|readonly field not supported|testnodevolumeattachlimit not enabled`)

// groupSpecs matches the specs for group snapshots, which need Ceph 19 or newer.
var groupSpecs = regexp.MustCompile(`(?i)GroupController|GroupSnapshot`)

// leastPassed is the number of specs that pass with the capabilities that the drivers currently announce.
const leastPassed = 76

func TestDriversPassCSISanity(t *testing.T) {
	cluster := realceph.Need(t)
	for version, suite := range suites {
		t.Run(version, func(t *testing.T) {
			program := build(t, suite)
			eachDriver(t, func(t *testing.T, driver string) {
				runSuite(t, cluster, program, driver, start(t, cluster, suite).Socket(driver))
			})
		})
	}
}

func TestDriversPassCSISanityWithServicesKilledBeforeEveryCall(t *testing.T) {
	cluster := realceph.Need(t)
	program := build(t, newest)
	eachDriver(t, func(t *testing.T, driver string) {
		s := start(t, cluster, newest)
		proxy := startProxy(t, s, driver)
		runSuite(t, cluster, program, driver, proxy.socket)
		t.Logf("services killed %d times", proxy.calls.Load())
	})
}

// eachDriver runs a test for both drivers at once. Two suites of one driver would see each other's volumes.
func eachDriver(t *testing.T, test func(t *testing.T, driver string)) {
	for _, driver := range []string{"rbd", "cephfs"} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			test(t, driver)
		})
	}
}

// start runs the services for a suite. The older suite rejects services that announce GET_SNAPSHOT.
func start(t *testing.T, cluster realceph.Cluster, suite string) *services.Services {
	t.Helper()
	o := services.Options{Attach: true}
	if suite == newest {
		o.Flags = []string{"--alpha-capabilities"}
	}
	return services.Start(t, cluster, o)
}

func runSuite(t *testing.T, cluster realceph.Cluster, program, driver, socket string) {
	t.Helper()
	for attempt := 1; ; attempt++ {
		report, out, err := runOnce(t, cluster, program, driver, socket)
		if err == nil {
			checkReport(t, report)
			return
		}
		if attempt == 3 || !strings.Contains(out, lostRace) {
			t.Fatalf("csi-sanity: %v\n%s", err, out)
		}
		t.Log("csi-sanity did not notice that it was connected: run anew")
	}
}

// lostRace is csi-sanity's error when the connection is ready too early. Its utils.Connect reads the connection's state and waits for a
// change, which never happens if the state is already READY.
const lostRace = "Connection timed out"

// runOnce runs a suite and returns the path of its report, and what it printed.
func runOnce(t *testing.T, cluster realceph.Cluster, program, driver, socket string) (report, printed string, err error) {
	t.Helper()
	dir := t.TempDir()
	report = filepath.Join(dir, "report.xml")
	files := filepath.Join(cluster.Dir, "csi")
	cmd := exec.CommandContext(t.Context(), program, "--csi.endpoint="+socket,
		"--csi.secrets="+filepath.Join(files, "secrets.yaml"),
		"--csi.testvolumeparameters="+filepath.Join(files, driver+"-params.yaml"),
		"--csi.testsnapshotparameters="+filepath.Join(files, "snapshot-params.yaml"),
		"--csi.mountdir="+filepath.Join(dir, "mount"), "--csi.stagingdir="+filepath.Join(dir, "stage"),
		"--csi.junitfile="+report, "--ginkgo.no-color")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err = cmd.Run()
	return report, out.String(), err
}

// checkReport fails the test if a spec was skipped for any reason other than an unannounced capability.
func checkReport(t *testing.T, path string) {
	t.Helper()
	suite := readReport(t, path)
	passed, skipped := 0, 0
	groups := realceph.Release(t) >= 19
	for _, c := range suite {
		switch {
		case c.Skipped == nil:
			passed++
		case notAnnounced.MatchString(c.Name + " " + c.Skipped.Message), !groups && groupSpecs.MatchString(c.Name+" "+c.Skipped.Message):
			skipped++
		case strings.Contains(c.Skipped.Message, "pending") || c.Status == "pending":
			skipped++
		default:
			t.Errorf("skipped without a reason that docs/development/coverage.md gives: %s (%s)", c.Name, c.Skipped.Message)
		}
	}
	t.Logf("%d specs passed, %d skipped for capabilities not announced", passed, skipped)
	if passed < leastPassed {
		t.Errorf("only %d specs passed, want %d at least", passed, leastPassed)
	}
}
