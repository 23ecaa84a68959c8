package supervisor

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd/osdhold"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/alerts"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/mounts"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/tests/harness/boards"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// alertCase is a cluster state together with the single alert that it should raise. An empty alert means that it should raise none.
type alertCase struct {
	name, alert string
	code        codes.Code   // "": the alert has no such label
	stage       func(*scene) // nil: the scrape fails
}

// crashOSD supervises an OSD that exits at once, until it counts as a crash loop.
func (c *scene) crashOSD() {
	c.must(os.MkdirAll(c.s.in.Paths.Log(), 0o700))
	_, err := c.s.children.Supervise("osd.0", command.Cmd{Name: "false", Args: []string{c.s.in.Dir}})
	defer c.s.children.Close()
	c.must(cmp.Or(err, wait.Within(c.t.Context(), time.Minute, "no crash loop", "", func(context.Context) (bool, error) {
		_, looping := c.s.children.Status("osd.0")
		return looping, nil
	})))
}

func volumeHas(space storage.Space) func(*scene) {
	return func(c *scene) {
		c.s.mounts.Record([]mounts.Status{{MountCheck: csiclient.MountCheck{Volume: csiclient.Volume{Space: &space},
			State: csiclient.MountWorks}}})
	}
}

// addMember makes the scene's machine m1, and adds m2 with the result of the last contact.
func (c *scene) addMember(report members.Report, err error) {
	other := roster.Machine{Name: "m2", Key: "k"}
	c.s.in.State.Member, c.s.in.Member.Name, c.s.own.Checked = "m1", "m1", time.Now().Add(time.Hour)
	c.s.in.Member.Use(&roster.Roster{
		Machines: []roster.Machine{{Name: "m1"}, other}, Coordinators: []roster.Coordinator{{Name: "c1", Machine: "m1"}},
	})
	report.ClusterVersion = clusterversion.Current
	c.s.in.Member.Record(other, report, err)
}

func alertCases() []alertCase {
	return []alertCase{
		{"all is well", "", "", func(*scene) {}},
		{"objects are only misplaced", "", "", cephSays("OBJECT_MISPLACED")},
		{"a pool stays at 80 percent", "", "", func(c *scene) { c.fill(80) }},
		{"a nearly empty pool fills fast", "", "", func(c *scene) { c.later = func() { c.fill(20) } }},
		{"CSI calls fail and volumes are attached", "", "", func(c *scene) { c.useCSI(); c.later = c.useCSI }},
		{"PGs are inactive", "HoldfastDataUnavailable", codes.DataUnavailable, cephSays("PG_AVAILABILITY")},
		{"all OSDs hang", "HoldfastDataUnavailable", codes.WritesStalled, func(c *scene) { c.frozen = true }},
		{"a volume's attacher has died", "HoldfastStorageDown", codes.VolumeDown, func(c *scene) {
			c.s.mounts.Record([]mounts.Status{{MountCheck: csiclient.MountCheck{Targets: []string{"/mnt/data"}, State: csiclient.MountDead}}})
		}},
		{"a CephFS client was evicted", "HoldfastVolumeEvicted", codes.VolumeEvicted, func(c *scene) {
			check := csiclient.MountCheck{Targets: []string{"/mnt/data"}, State: csiclient.MountWorks, Eviction: "evicted"}
			c.s.mounts.Record([]mounts.Status{{MountCheck: check}})
		}},
		{"the disk of an OSD is dead", "HoldfastDiskFailing", codes.OSDDiskDead,
			func(c *scene) { c.seen.Dead = []installation.DeadDisk{{OSD: 1}} }},
		{"PGs are damaged", "HoldfastDataDamaged", codes.DataDamaged, cephSays("PG_DAMAGED")},
		{"a volume's image was removed", "HoldfastDataDamaged", codes.VolumeLost, func(c *scene) { c.s.observer.orphans.Lost = 1 }},
		{"a pool is full", "HoldfastFull", codes.PoolFull, cephSays("POOL_FULL")},
		{"the host is full", "HoldfastFull", codes.HostFull, func(c *scene) { c.seen.HostFree = storage.MiB }},
		{"a stack does not come up", "HoldfastStorageDown", codes.StackDown, (*scene).breakStack},
		{"an array does not run", "HoldfastStorageDown", codes.ArrayDown, func(c *scene) {
			c.sight.Arrays = []agent.ArraySight{{Stack: "media", Name: "a"}}
		}},
		{"no metadata server runs", "HoldfastServiceDown", codes.MDSDown, cephSays("MDS_ALL_DOWN")},
		{"no manager runs", "HoldfastServiceDown", codes.MgrDown, cephSays("MGR_DOWN")},
		{"the address is lost", "HoldfastServiceDown", codes.AddressLost, func(c *scene) { c.s.in.State.Address = "198.51.100.201" }},
		{"a machine does not respond", "HoldfastOSDDown", codes.MachineDown, func(c *scene) {
			c.addMember(members.Report{}, errors.New("no route to host"))
		}},
		{"a machine has another CA", "HoldfastOSDDown", codes.MachineRefused, func(c *scene) {
			c.addMember(members.Report{}, x509.UnknownAuthorityError{})
		}},
		{"an OSD has another history", "HoldfastOSDDown", codes.OSDDiverged, func(c *scene) {
			c.addMember(members.Report{}, nil)
			dir := c.s.in.Paths.Data(config.OSDRef(0))
			c.must(errors.Join(osdhold.Set(dir, osdhold.Hold{State: osdhold.Diverged}), os.WriteFile(dir+"/fsid", []byte("u"), 0o600)))
		}},
		{"a CSI socket is gone", "HoldfastServiceDown", codes.CSIDown, func(c *scene) { c.must(os.Remove(c.s.in.RBDSocket())) }},
		{"the monitors are silent for a minute", "HoldfastBlind", codes.MonUnreachable, func(c *scene) { c.age = time.Minute }},
		{"the monitors are silent for an hour", "HoldfastBlind", codes.MonUnreachable, func(c *scene) { c.age = time.Hour }},
		{"the agent is silent", "HoldfastBlind", codes.MetricsSilent, func(c *scene) { c.silent = child.Agent }},
		{"the supervisor is silent", "HoldfastBlind", codes.MetricsSilent, nil},
		{"a disk fails", "HoldfastDiskFailing", codes.DiskFailing, func(c *scene) {
			c.sight.Health = map[storage.DiskID]smart.Health{
				"D1": {State: smart.Failing, Temperature: 50, Used: 99, Reallocated: 8, Pending: 2, Uncorrectable: 1},
			}
		}},
		{"a disk is gone", "HoldfastDiskFailing", codes.DiskGone, func(c *scene) {
			c.sight.Missing = []agent.Missing{{Stack: "media", Disk: "D2"}}
		}},
		{"an OSD is down", "HoldfastOSDDown", codes.OSDDown, cephSays("OSD_DOWN")},
		{"a monitor is down", "HoldfastOSDDown", codes.MonDown, cephSays("MON_DOWN")},
		{"a daemon ends again and again", "HoldfastOSDDown", codes.DaemonCrashloop, (*scene).crashOSD},
		{"an OSD is nearly full", "HoldfastNearFull", codes.PoolNearFull, cephSays("OSD_NEARFULL")},
		{"the host is nearly full", "HoldfastNearFull", codes.HostNearFull, func(c *scene) { c.seen.HostFree = storage.GiB }},
		{"a volume is nearly full", "HoldfastVolumeFull", codes.VolumeNearFull, volumeHas(storage.Space{Total: 1000, Free: 99})},
		{"a volume is full", "HoldfastVolumeFull", codes.VolumeFull, volumeHas(storage.Space{Total: 1000, Free: 9})},
		{"a volume has no inodes", "HoldfastVolumeFull", codes.VolumeFull, volumeHas(storage.Space{Total: 1000, Free: 900, Inodes: 50})},
		{"a volume has a tenth left", "", "", volumeHas(storage.Space{Total: 1000, Free: 100})},
		{"PGs lack copies", "HoldfastRedundancyLow", codes.DataDegraded, cephSays("PG_DEGRADED")},
		{"copies share a node", "HoldfastRedundancyLow", codes.CopiesShareNode, func(c *scene) { c.seen.Copies.SharedNodes = []string{"n1"} }},
		{"an array is rebuilt", "HoldfastRedundancyLow", codes.ArrayDegraded, func(c *scene) {
			c.sight.Arrays = []agent.ArraySight{
				{Stack: "media", Name: "a", Runs: true, Array: md.Array{Disks: 3, Degraded: 1, Action: "recover", Done: 1, Total: 4}},
			}
		}},
		{"a plan of the node stops", "HoldfastPlanStuck", codes.PlanStopped, func(c *scene) { c.stackPlan(executor.Stopped) }},
		{"a plan of the cluster stops", "HoldfastPlanStuck", codes.PlanStopped, (*scene).stopClusterPlan},
		{"a plan waits", "HoldfastPlanStuck", codes.PlanWaits, func(c *scene) {
			c.commit(fsm.Coordinator, &fsm.PausePlan{Plan: c.clusterPlan(), Why: "OSD_NEARFULL"})
		}},
		{"no coordinator leads", "HoldfastCoordinators", codes.CoordinatorNoLeader, func(c *scene) { c.member.leader = "" }},
		{"a coordinator is silent", "HoldfastCoordinators", codes.CoordinatorDown, func(c *scene) { c.silent = "coordinator.c1" }},
		{"the balancer is on", "HoldfastCoordinators", codes.BalancerOn, func(c *scene) { c.member.balancer = "on" }},
		{"a certificate ends", "HoldfastCertificateExpires", codes.CertificateExpires, func(c *scene) { c.agent.Expires = time.Now }},
		{"a volume does not open", "HoldfastKeys", codes.KeysMissing, func(c *scene) { c.s.locked.list.Store(&[]volumeapi.Record{{}}) }},
		{"the keys are being tested", "", "", func(c *scene) { c.s.locked.err.Store(&verdict.ErrKeysUntested) }},
		{"a removed machine has the keys", "HoldfastKeys", codes.KeysExposed, func(c *scene) {
			c.addMember(members.Report{}, nil)
			exposed := c.s.in.Member.Roster().Clone()
			exposed.Exposed, c.s.rotator.Members = []roster.Exposure{{Name: "m3"}}, c.s.in.Member
			c.s.in.Member.Use(exposed)
		}},
		{"the parity of an array is wrong", "HoldfastDiskFailing", codes.ArrayMismatch, func(c *scene) {
			c.sight.Arrays = []agent.ArraySight{{Stack: "media", Name: "a", Runs: true, Array: md.Array{Disks: 3, Mismatches: 8}}}
		}},
		{"a backup fails", "HoldfastBackup", codes.BackupFailed, backupsHave(codes.BackupFailed)},
		{"a share is down", "HoldfastServiceDown", codes.ShareDown, func(c *scene) { c.s.shares = stoppedShares{c.s.shares} }},
		{"a backup is late", "HoldfastBackup", codes.BackupLate, backupsHave(codes.BackupLate)},
		{"the test of a backup fails", "HoldfastBackup", codes.BackupTestFailed, backupsHave(codes.BackupTestFailed)},
		{"a volume was wiped", "HoldfastBackup", codes.BackupEmpty, backupsHave(codes.BackupEmpty)},
		{"a snapshot fails", "HoldfastBackup", codes.SnapshotFailed, backupsHave(codes.SnapshotFailed)},
		{"a backup's commands are lost", "HoldfastBackup", codes.BackupCommandsLost, backupsHave(codes.BackupCommandsLost)},
		{"a mirror fails", "HoldfastMirror", codes.MirrorFailed, mirrorsHave(codes.MirrorFailed)},
		{"a mirror is late", "HoldfastMirror", codes.MirrorLate, mirrorsHave(codes.MirrorLate)},
		{"a mirror has two primaries", "HoldfastMirror", codes.MirrorDiverged, mirrorsHave(codes.MirrorDiverged)},
		{"a copy lacks its passphrase", "HoldfastMirror", codes.MirrorLocked, mirrorsHave(codes.MirrorLocked)},
		{"a volume is released", "HoldfastMirror", codes.MirrorReleased, mirrorsHave(codes.MirrorReleased)},
		{"Ceph has an error without a code of ours", alerts.OtherError, codes.CephOther, statusHas(codes.CephOther, health.Err)},
		{"Ceph has a warning without a code of ours", alerts.OtherWarning, codes.CephOther, cephSays("LARGE_OMAP_OBJECTS")},
		{"requests are slow", alerts.OtherWarning, codes.OpsSlow, cephSays("MDS_SLOW_REQUEST")},
		{"keys have no export", alerts.OtherWarning, codes.KeysNotExported, statusHas(codes.KeysNotExported, health.Warn)},
		{"the status only has a note", "", "", statusHas(codes.KeysNotExported, health.Info)},
		{"the provisioner lacks caps", "HoldfastCSICaps", "", func(c *scene) { c.csi.CapsMissing("home", true) }},
		{"the provisioner has its caps", "", "", func(c *scene) { c.csi.CapsMissing("home", false) }},
		{"a pool fills up", "HoldfastFullSoon", "", func(c *scene) { c.fill(75); c.later = func() { c.fill(80) } }},
	}
}

type troubledBackups struct {
	protection

	code     codes.Code
	severity health.Level
}

func (b troubledBackups) Status() ([]statusapi.Protected, []health.Check) {
	return []statusapi.Protected{{Volume: "data", Type: "rbd", Target: "usb"}},
		[]health.Check{{Code: string(b.code), Severity: b.severity}}
}

type stoppedShares struct{ fileShares }

func (stoppedShares) Checks() []health.Check {
	return []health.Check{{Code: string(codes.ShareDown), Severity: health.Warn}}
}

func backupsHave(code codes.Code) func(*scene) { return statusHas(code, health.Warn) }

// statusHas adds any check to the status, by way of the backups.
func statusHas(code codes.Code, severity health.Level) func(*scene) {
	return func(c *scene) { c.s.protection = troubledBackups{code: code, severity: severity} }
}

type troubledMirrors struct {
	mirroring

	code codes.Code
}

func (troubledMirrors) Peers() []statusapi.MirrorPeer { return nil }

func (m troubledMirrors) Status() ([]statusapi.Mirror, []health.Check) {
	return []statusapi.Mirror{{Volume: "data", Peer: "office", Role: statusapi.MirrorPrimary, Complete: time.Now()}},
		[]health.Check{{Code: string(m.code), Severity: health.Warn}}
}

func mirrorsHave(code codes.Code) func(*scene) {
	return func(c *scene) { c.s.mirrors = troubledMirrors{code: code} }
}

func TestEveryCodeOfEveryAlertHasACase(t *testing.T) {
	for _, a := range alerts.All() {
		oneSuffices := len(a.Codes) == 1 || a.Name == alerts.OtherError || a.Name == alerts.OtherWarning
		for _, code := range a.Codes {
			if !slices.ContainsFunc(alertCases(), func(c alertCase) bool { return c.alert == a.Name && (c.code == code || oneSuffices) }) {
				t.Errorf("no case raises %s by %s: add one to alertCases", a.Name, code)
			}
		}
	}
}

// TestPrometheusFindsEveryTrouble passes each case's metrics page to promtool as a separate instance, and evaluates the unmodified rules
// and dashboards in deploy/monitoring.
func TestPrometheusFindsEveryTrouble(t *testing.T) {
	tier.NeedPrograms(t, "promtool")
	monitoring, err := filepath.Abs("../../../deploy/monitoring")
	if err != nil {
		t.Fatal(err)
	}
	var r ruleTest
	for _, c := range alertCases() {
		t.Run(c.name, func(t *testing.T) {
			first, last := "up 0\n", "up 0\n" // Prometheus generates this series itself
			if c.stage != nil {
				s := newScene(t)
				c.stage(s)
				first, last = s.pages()
			}
			r.scrape(c.name, samples(t, first), samples(t, last))
			query := fmt.Sprintf(`count by (alertname, code, cluster) (ALERTS{alertstate="firing",instance=%q})`, c.name)
			switch {
			case c.alert == "":
				r.expect(query)
			case c.code == codes.MgrDown: // the status then also warns that the state of the data is unknown
				r.expect(query, fmt.Sprintf(`{cluster="home",alertname=%q,code=%q}`, c.alert, c.code),
					fmt.Sprintf(`{cluster="home",alertname=%q,code=%q}`, alerts.OtherWarning, codes.DataUnknown))
			case c.code == "":
				r.expect(query, fmt.Sprintf(`{cluster="home",alertname=%q}`, c.alert))
			default:
				r.expect(query, fmt.Sprintf(`{cluster="home",alertname=%q,code=%q}`, c.alert, c.code))
			}
		})
	}
	r.expectLostVolumesOfCSIPods(t)
	for _, a := range alerts.All() { // a wrong name on one side of an `or` can hide behind the other side
		for _, name := range regexp.MustCompile(`holdfast_\w+`).FindAllString(a.Query(), -1) {
			r.expect("group("+name+")", "{}")
		}
	}
	for _, q := range boards.Queries(t, monitoring, "20m") {
		if q.Staged() {
			for _, query := range alternatives(q.Labelled()) {
				r.expect("group(("+query+") >= 0)", "{}") // a dashboard cannot draw NaN
			}
		}
	}
	r.run(t, filepath.Join(monitoring, "alerts.yaml"))
}

// expectLostVolumesOfCSIPods adds two CSI controllers without a supervisor, as on Kubernetes. One has found a lost volume.
func (r *ruleTest) expectLostVolumesOfCSIPods(t *testing.T) {
	t.Helper()
	for lost, instance := range []string{"csi-fine", "csi-lost"} {
		m, page := server.NewMetrics("test", func() error { return nil }), httptest.NewRecorder()
		m.Lost(storage.RBD, lost)
		m.Handler().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
		values := samples(t, page.Body.String())
		r.scrape(instance, values, values)
	}
	r.expect(`count by (alertname, code, instance) (ALERTS{alertstate="firing",instance=~"csi-.*"})`,
		`{alertname="HoldfastDataDamaged",code="HF-VOLUME-LOST",instance="csi-lost"}`)
}

// alternatives makes one query for each word of a matcher such as a|b|c.
func alternatives(query string) (list []string) {
	words := regexp.MustCompile(`\w+(\|\w+)+`).FindString(query)
	for word := range strings.SplitSeq(words, "|") {
		list = append(list, strings.Replace(query, words, word, 1))
	}
	return list
}

// samples returns the values of a page by their series.
func samples(t *testing.T, page string) map[string]float64 {
	t.Helper()
	values := map[string]float64{}
	for _, m := range regexp.MustCompile(`(?m)^(\w.*) (\S+)$`).FindAllStringSubmatch(page, -1) {
		value, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			t.Fatal(err)
		}
		values[m[1]] = value
	}
	return values
}

// The simulated scrapes span more time than any alert waits before it fires.
const (
	scrapes     = 50
	scrapeEvery = 4 * time.Minute
)

// ruleTest is the input of `promtool test rules`.
type ruleTest struct{ series, queries []map[string]any }

// scrape adds an instance whose values change linearly from first to last.
func (r *ruleTest) scrape(instance string, first, last map[string]float64) {
	for series, value := range last {
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		r.series = append(r.series, map[string]any{
			"series": fmt.Sprintf(`%s{job="holdfast",cluster="home",instance=%q,%s}`, name, instance, labels),
			"values": fmt.Sprintf("%f%+fx%d", first[series], (value-first[series])/scrapes, scrapes),
		})
	}
}

// expect requires a query to return exactly these series at the end, each with the value 1.
func (r *ruleTest) expect(query string, series ...string) {
	var want []map[string]any
	for _, labels := range series {
		want = append(want, map[string]any{"labels": labels, "value": 1})
	}
	r.queries = append(r.queries, map[string]any{"expr": query, "eval_time": (scrapes * scrapeEvery).String(), "exp_samples": want})
}

func (r *ruleTest) run(t *testing.T, rules string) {
	t.Helper()
	text, err := json.Marshal(map[string]any{
		"rule_files": []string{rules}, "evaluation_interval": scrapeEvery.String(),
		"tests": []map[string]any{{"interval": scrapeEvery.String(), "input_series": r.series, "promql_expr_test": r.queries}},
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "test.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
