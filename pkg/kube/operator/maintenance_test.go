package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

// cannedMonitors return fixed responses and record all other commands. Each record is the command prefix followed by the argument values,
// sorted by argument name.
type cannedMonitors struct {
	ceph.Cluster

	responses map[string]string
	sent      []string
}

func (m *cannedMonitors) Dial(context.Context, ceph.Endpoint, ceph.Credentials) (ceph.Cluster, error) {
	return m, nil
}

func (m *cannedMonitors) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	line := fmt.Sprint(cmd["prefix"])
	if response, ok := m.responses[line]; ok {
		return []byte(response), nil
	}
	for _, name := range slices.Sorted(maps.Keys(cmd)) {
		if name != "prefix" {
			line += fmt.Sprint(" ", cmd[name])
		}
	}
	m.sent = append(m.sent, line)
	return nil, nil
}

func (m *cannedMonitors) TellMonitor(context.Context, string, map[string]any) ([]byte, error) {
	return []byte(`{"ops": [{"description": "log(1 entries)", "age": 300}]}`), nil
}

// maintenanceOf returns the mutating commands of one maintenance run. Responses default to empty.
func maintenanceOf(t *testing.T, seen observe.Observation, responses map[string]string) []string {
	t.Helper()
	return maintenanceWith(t, bed(t), seen, responses)
}

func maintenanceWith(t *testing.T, c *clusterReconciler, seen observe.Observation, responses map[string]string) []string {
	t.Helper()
	m := &cannedMonitors{responses: map[string]string{
		"versions": "{}", "osd dump": "{}", "mon dump": "{}", "config-key dump": "{}", "auth ls": "{}",
		"mgr dump": `{"available_modules": [{"name": "volumes", "can_run": true}]}`,
	}}
	maps.Copy(m.responses, responses)
	c.observer.Dialer, c.observer.Changes = m, make(chan event.TypedGenericEvent[*v1alpha1.CephCluster], 2)
	c.observer.Assume(name, seen)
	for range 2 { // the second call returns the result of the first
		if err := c.maintain(name, c.Image, seen); err != nil {
			t.Error(err)
		}
		c.jobs.Wait()
	}
	return m.sent
}

func TestTheFullRatioIsRestoredAfterAKilledReclaim(t *testing.T) {
	for until, want := range map[string][]string{
		"2000-01-01T00:00:00Z": {"osd set-full-ratio 0.95", "config-key rm holdfast/full-ratio"},
		"2999-01-01T00:00:00Z": nil, // the command still runs
	} {
		stored := fmt.Sprintf(`{"holdfast/full-ratio": %q}`, `{"ratio": 0.95, "until": "`+until+`"}`)
		if sent := maintenanceOf(t, operatortest.WithOSDs(operatortest.Observed("a"), ""),
			map[string]string{"config-key dump": stored}); !slices.Equal(sent,
			want) {
			t.Errorf("raised until %s: sent %q, want %q", until, sent, want)
		}
	}
}

func TestTheNewerKeyTypeIsUsedAfterAnUpgrade(t *testing.T) {
	const before, after = `"ceph version 20.2.1 (a) tentacle (stable)": 1`, `"ceph version 20.2.4 (b) tentacle (stable)": 7`
	both := []string{"mon set auth_preferred_cipher aes256k", "mon set auth_service_cipher aes256k"}
	up := operatortest.WithOSDs(operatortest.Observed("a"), "", "")
	up.Versions = "20.2.4"
	for what, c := range map[string]struct {
		running            string
		seen               observe.Observation
		service, preferred int
		want               []string
	}{
		"all daemons are upgraded":                  {after, up, 1, 1, both},
		"the operator stopped half way":             {after, up, 1, 2, both[1:]},
		"one daemon is not upgraded":                {before + "," + after, up, 1, 1, nil},
		"an OSD is down, so its version is unknown": {after, operatortest.WithDown(up, 1), 1, 1, nil},
		"data is degraded":                          {after, operatortest.WithPGs(up, "active+undersized"), 1, 1, nil},
		"the operator still sees an old daemon":     {after, withVersions(up, "20.2.1 (1), 20.2.4 (6)"), 1, 1, nil},
		"an administrator prefers the older type":   {after, up, 2, 1, nil},
		"an old daemon appears later":               {before + "," + after, up, 2, 2, nil},
	} {
		sent := maintenanceOf(t, c.seen, map[string]string{
			"versions": `{"osd": {` + after + `}, "overall": {` + c.running + `}}`,
			"mon dump": fmt.Sprintf(`{"auth_service_cipher": {"value": %d}, "auth_preferred_cipher": {"value": %d},
				"auth_allowed_ciphers": [{"value": 1}, {"value": 2}]}`, c.service, c.preferred),
		})
		if !slices.Equal(sent, c.want) {
			t.Errorf("%s: sent %q, want %q", what, sent, c.want)
		}
	}
}

func TestOSDsAreAdmittedAfterAnUnfinishedUpgrade(t *testing.T) {
	seen := withVersions(operatortest.WithDown(operatortest.WithOSDs(operatortest.Observed("a"), ""), 0), "20.2.4")
	seen.OSDMap.RequireOSDRelease = "pacific"
	sent := maintenanceOf(t, seen, map[string]string{"osd dump": `{"require_osd_release": "pacific"}`})
	if !slices.Equal(sent, []string{"osd require-osd-release reef true"}) {
		t.Errorf("sent %q", sent)
	}
}

func TestOnlyADeadOSDThatIsOutDoesNotDelayTheFinalization(t *testing.T) {
	for in, want := range []string{"", "an OSD is down"} {
		c, seen := bed(t), withVersions(operatortest.WithDown(operatortest.WithOSDs(operatortest.Observed("a"), "n1", "n1"), 1), "20.2.4")
		seen.OSDMap.OSDs[1].In = in
		noError(t, c.workloads.ApplyObject(t.Context(), c.objects(operatortest.Cluster(t, c), "f").OSD(1, "n1")))
		sent := maintenanceWith(t, c, seen, map[string]string{
			"versions": `{"osd": {"ceph version 20.2.4 (b)": 1}, "overall": {"ceph version 20.2.4 (b)": 1}}`,
			"osd dump": `{"require_osd_release": "reef"}`,
		})
		warnings := strings.Join(c.warnings(t.Context(), operatortest.Cluster(t, c), nil, seen), "; ")
		if (len(sent) > 0) != (want == "") || !strings.Contains(warnings, want) {
			t.Errorf("in=%d: sent %q, with the warnings %q", in, sent, warnings)
		}
	}
}

func TestAMonitorWithAStuckOperationIsRestarted(t *testing.T) {
	c, _ := appliedBed(t)
	c.jobs.Lifetime = t.Context()
	seen := withCheck(working(), "SLOW_OPS", health.Warn, "1 slow ops, oldest one blocked for 290 sec, mon.b has slow ops")
	status, err := json.Marshal(seen.Status)
	noError(t, err)
	maintenanceWith(t, c, seen, map[string]string{"status": string(status)})
	for monitor, want := range map[string]bool{"ceph-mon-a": false, "ceph-mon-b": true} {
		var d appsv1.Deployment
		noError(t, c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: monitor}, &d))
		if _, restarted := d.Spec.Template.Annotations["kubectl.kubernetes.io/restartedAt"]; restarted != want {
			t.Errorf("%s has restarted: %t", monitor, restarted)
		}
	}
}
