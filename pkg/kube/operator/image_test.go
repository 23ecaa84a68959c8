package operator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/tests/harness/executable"
)

var noError = operatortest.NoError

// reportVersion simulates kubelet running the version probe. Test images are named after their version.
func reportVersion(t *testing.T, c *clusterReconciler) {
	t.Helper()
	var probe appsv1.Deployment
	noError(t, c.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "ceph-version"}, &probe))
	pod := &corev1.Pod{ObjectMeta: probe.Spec.Template.ObjectMeta, Spec: probe.Spec.Template.Spec}
	pod.Namespace, pod.GenerateName = name.Namespace, "probe"
	ended := &corev1.ContainerStateTerminated{Message: "ceph version " + workloads.ImageOf(&probe) + " (x)"}
	pod.Spec.Containers[0].Image = "mirror.example/" + workloads.ImageOf(&probe) // as an admission webhook may do
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: ended}}}
	noError(t, c.Create(t.Context(), pod))
}

// runningCluster returns a cluster left by an operator that did not record images. Its monitor is running.
func runningCluster(t *testing.T, version string) (*clusterReconciler, *v1alpha1.CephCluster) {
	t.Helper()
	c := bed(t)
	cluster := operatortest.Cluster(t, c)
	ceph, err := config.ParseVersion("ceph version " + version)
	noError(t, err)
	c.Image, c.Ceph, cluster.Status.Ceph = version, ceph, version
	id, err := identity.Ensure(t.Context(), c.Client, name, ceph, "")
	noError(t, err)
	monitor, objects := daemon.Monitor{ID: "a", Address: "10.0.0.1", Node: "n1"}, c.objects(cluster, id.FSID)
	where, err := objects.Map(daemon.Cluster{FSID: id.FSID, Monitors: []daemon.Monitor{monitor}})
	noError(t, err)
	noError(t, c.Create(t.Context(), where))
	noError(t, c.workloads.ApplyObject(t.Context(), objects.Monitor(monitor)))
	return c, cluster
}

// choose returns the objects with the chosen image, and the status message.
func choose(t *testing.T, c *clusterReconciler, cluster *v1alpha1.CephCluster) (pods.Cluster, string) {
	t.Helper()
	known, err := observe.MonitorList(t.Context(), c.Client, name)
	noError(t, err)
	id, choice, err := c.identifyWithImage(t.Context(), cluster, known)
	noError(t, err)
	objects := c.objects(cluster, id.FSID)
	objects.Image = choice.Name
	if choice.refusalErr != nil {
		return objects, choice.refusalErr.Error()
	}
	return objects, choice.holdReason
}

func TestDaemonsGetOnlyAnImageThatCephCanFollow(t *testing.T) {
	for _, test := range []struct{ runs, next, refusal string }{
		{"18.2.7", "18.2.8", ""}, {"18.2.7", "20.2.4", ""}, {"20.2.4", "18.2.7", "cannot be downgraded"},
		{"16.2.15", "20.2.4", "first complete an upgrade to Ceph 18"}, {"19.2.6", "20.2.1", "keys of type aes256k"},
	} {
		c, cluster := runningCluster(t, test.runs)
		cluster.Spec.CephVersion.Image = test.next
		if objects, message := choose(t, c, cluster); objects.Image != test.runs || !strings.Contains(message, "has reported its Ceph version") {
			t.Errorf("%+v: before the version is known: %s, %q", test, objects.Image, message)
		}
		reportVersion(t, c)
		objects, message := choose(t, c, cluster)
		if (objects.Image == test.next) != (test.refusal == "") || !strings.Contains(message, test.refusal) {
			t.Errorf("%+v: %s, %q", test, objects.Image, message)
		}
		if known, err := observe.MonitorList(t.Context(), c.Client, name); err != nil || known.Images.Name != objects.Image {
			t.Errorf("%+v: the record is %+v, %v", test, known.Images, err)
		}
	}
}

func TestAnUpgradedClusterRefusesAnImageWithoutItsKeyType(t *testing.T) {
	for runs, refused := range map[string]bool{"20.2.4": true, "20.2.1 (1), 20.2.4 (6)": false} {
		c, cluster := runningCluster(t, "20.2.1") // its keys keep the old type
		cluster.Status.Ceph, cluster.Spec.CephVersion.Image = runs, "20.2.3"
		choose(t, c, cluster)
		reportVersion(t, c)
		if _, message := choose(t, c, cluster); strings.Contains(message, "keys of type aes256k") != refused {
			t.Errorf("the daemons run %s: %q", runs, message)
		}
	}
}

func TestANewOperatorChangesNoRelease(t *testing.T) {
	for _, test := range []struct {
		runs     string
		operator config.Version
		says     string
	}{
		{"18.2.7", config.Version{Major: 18, Minor: 2, Patch: 8}, ""},
		{"18.2.7", config.Version{Major: 20, Minor: 2, Patch: 4}, "set spec.cephVersion.image to operator"},
		{"20.2.4", config.Version{Major: 18, Minor: 2, Patch: 7}, "cannot be downgraded"},
	} {
		c, cluster := runningCluster(t, test.runs)
		c.Image, c.Ceph = "operator", test.operator
		if objects, message := choose(t, c, cluster); (objects.Image == "operator") != (test.says == "") ||
			!strings.Contains(message, test.says) {
			t.Errorf("%+v: %s, %q", test, objects.Image, message)
		}
	}
}

func TestMonitorsGetANewReleaseFirstAndThenThereIsNoWayBack(t *testing.T) {
	c, cluster := runningCluster(t, "18.2.7")
	seen := operatortest.WithDown(operatortest.WithOSDs(operatortest.Observed("a"), ""), 0)
	seen.OSDMap.OSDs[0].In = 0
	c.observer.Assume(name, seen)
	others := func(objects pods.Cluster) (images string) { // an OSD that is down, a new daemon, and an agent
		osd, manager, agent := objects.OSD(0, "n1"), objects.Manager("a"), objects.Agent("n1", pods.Selection{}, nil)
		noError(t, client.IgnoreNotFound(c.Delete(t.Context(), objects.Manager("a"))))
		for _, object := range []client.Object{osd, manager, agent} {
			noError(t, c.workloads.ApplyObject(t.Context(), object))
			noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(object), object))
		}
		return workloads.ImageOf(osd) + " " + workloads.ImageOf(manager) + " " + agent.Spec.Template.Spec.Containers[0].Image
	}
	objects, _ := choose(t, c, cluster)
	others(objects)
	c.versions.Store("20.2.4", imageVersions{config.Version{Major: 20, Minor: 2, Patch: 4}, clusterversion.Current})
	for _, image := range []string{"20.2.4", "18.2.7", "20.2.4"} { // the user may change their mind while no daemon has the image
		cluster.Spec.CephVersion.Image = image
		objects, _ = choose(t, c, cluster)
		if got := others(objects); objects.Image != image || got != "18.2.7 18.2.7 18.2.7" {
			t.Errorf("%s is chosen for %s, and before the monitor others have %s", objects.Image, image, got)
		}
	}
	allowMonitorRestarts(t, c, seen, objects.Image)
	noError(t, c.workloads.ApplyObject(t.Context(), objects.Monitor(daemon.Monitor{ID: "a", Address: "10.0.0.1", Node: "n1"})))
	c.observer.Assume(name, withVersions(seen, "18.2.7 (2), 20.2.4 (1)"))
	cluster.Spec.CephVersion.Image = "18.2.7"
	objects, message := choose(t, c, cluster)
	if got := others(objects); got != "20.2.4 20.2.4 20.2.4" || !strings.Contains(message, "cannot be downgraded") {
		t.Errorf("after the monitor others have %s: %q", got, message)
	}
}

func TestANewClustersKeysFitTheImageOfItsDaemons(t *testing.T) {
	c := bed(t)
	c.Ceph = config.Version{Major: 20, Minor: 2, Patch: 4}
	cluster := operatortest.Cluster(t, c)
	cluster.Spec.CephVersion.Image = "18.2.7"
	noError(t, c.Update(t.Context(), cluster))
	if message := c.waits(t); !strings.Contains(message, "has reported its Ceph version") {
		t.Error(message)
	}
	reportVersion(t, c)
	c.waits(t)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: pods.IdentityName(name.Name)}}
	noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(secret), secret))
	key, err := config.ParseKeyring(secret.Data["keyring"], config.Monitors)
	noError(t, err)
	if kind, err := config.TypeOfKey(key.Reveal()); kind != config.AES {
		t.Errorf("Ceph 18 gets keys of type %s: %v", kind, err)
	}
	var left appsv1.DeploymentList
	if err := c.List(t.Context(), &left); err != nil || len(left.Items) > 0 {
		t.Errorf("%d probes stay: %v", len(left.Items), err)
	}
}

func TestTheProbeRequiresHoldfastd(t *testing.T) {
	dir, probe := t.TempDir(), pods.Cluster{Image: "ceph"}.VersionProbe()
	pod := corev1.Pod{ObjectMeta: probe.Spec.Template.ObjectMeta}
	for _, step := range []struct{ program, says string }{{"ceph-mon", "has no holdfastd"}, {"holdfastd", "ceph version 20.2.4"}} {
		script := []byte("#!/bin/sh\necho ceph version 20.2.4\n")
		noError(t, executable.Write(filepath.Join(dir, step.program), script))
		t.Setenv("PATH", dir)
		args, result := probe.Spec.Template.Spec.InitContainers[0].Command, filepath.Join(dir, "result")
		args[len(args)-1] = result
		_, failed := command.System{}.Run(t.Context(), command.Cmd{Name: "/bin/sh", Args: args[1:]})
		message, err := os.ReadFile(result)
		noError(t, err)
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{
			State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: "back-off"}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: string(message)}},
		}}
		wantText := versionReport([]corev1.Pod{pod}, "ceph")
		if !strings.Contains(wantText, step.says) || (failed == nil) != (step.program == "holdfastd") {
			t.Errorf("%+v: %q, %v", step, wantText, failed)
		}
	}
}

func TestAnImageThatNeverRanCanBeReverted(t *testing.T) {
	c, cluster := runningCluster(t, "18.2.7")
	c.observer.Assume(name, withVersions(operatortest.Observed("b", "c"), "18.2.7"))
	c.versions.Store("20.2.4", imageVersions{config.Version{Major: 20, Minor: 2, Patch: 4}, clusterversion.Current})
	for _, image := range []string{"20.2.4", "20.2.4", "18.2.7"} {
		cluster.Spec.CephVersion.Image = image
		objects, message := choose(t, c, cluster)
		monitor := objects.Monitor(daemon.Monitor{ID: "a", Address: "10.0.0.1", Node: "n1"})
		noError(t, c.workloads.ApplyObject(t.Context(), monitor))
		noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(monitor), monitor))
		if workloads.ImageOf(monitor) != image || message != "" {
			t.Errorf("the monitor has %s, want %s: %q", workloads.ImageOf(monitor), image, message)
		}
	}
}

func TestAnotherReleaseUnderTheSameNameRestartsNothing(t *testing.T) {
	const rebuilt, upgrade = "18.2.7", "20.2.4"
	for _, test := range []struct {
		operator         int
		runs, spec, says string
	}{
		{18, "18.2.7", "", ""},
		{20, "18.2.7", "", "with Ceph 18 to stay on that release, or with Ceph 20 to upgrade"},
		{20, "18.2.7", rebuilt, "now contains Ceph 20.0.0 instead of Ceph 18"},
		{16, "18.2.7", "", "a version-specific tag, with Ceph 18"},
		{20, "18.2.7 (4), 20.2.4 (1)", "", "a version-specific tag, with Ceph 20"}, // a pod has restarted on its own
		{20, "20.2.4", "", ""},
		{20, "18.2.7", upgrade, ""},
	} {
		c, cluster := runningCluster(t, rebuilt)
		c.versions.Store(upgrade, imageVersions{config.Version{Major: 20, Minor: 2, Patch: 4}, clusterversion.Current})
		objects, _ := choose(t, c, cluster)
		noError(t, c.workloads.ApplyObject(t.Context(), objects.Agent("n1", pods.Selection{}, nil)))
		c.observer.Assume(name, withVersions(operatortest.Observed("a"), test.runs))
		c.Ceph, cluster.Spec.CephVersion.Image = config.Version{Major: test.operator}, test.spec
		objects, message := choose(t, c, cluster)
		allowMonitorRestarts(t, c, withVersions(operatortest.Observed("a"), test.runs), objects.Image)
		monitor, agent := objects.Monitor(daemon.Monitor{ID: "a", Address: "10.0.0.1", Node: "n1"}), objects.Agent("n1", pods.Selection{}, nil)
		for object, pod := range map[client.Object]*corev1.PodSpec{monitor: &monitor.Spec.Template.Spec, agent: &agent.Spec.Template.Spec} {
			pod.Hostname = "changed"
			noError(t, c.workloads.ApplyObject(t.Context(), object))
			pod.Hostname = ""
			noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(object), object))
			if (pod.Hostname == "changed") != (test.says == "") || (message == "") != (test.says == "") || !strings.Contains(message, test.says) {
				t.Errorf("%+v: %s has %q: %q", test, object.GetName(), pod.Hostname, message)
			}
		}
	}
}

func TestImageWithAnOlderHoldfastIsRefusedOnceTheVersionHasRisen(t *testing.T) {
	const ceph = "ceph version 20.2.4 (0123) tentacle (stable)\n"
	for _, k := range []struct {
		report    string
		cluster   clusterversion.Version
		isRefused bool
	}{
		{ceph, 0, false}, {ceph, 5, false}, {ceph, 6, true},
		{ceph + "cluster version 6\n", 6, false}, {ceph + "cluster version 4\n", 0, true},
	} {
		c, cluster := runningCluster(t, "20.2.4")
		versions, err := parseImageVersions(k.report)
		noError(t, err)
		c.versions.Store("other", versions)
		cluster.Spec.CephVersion.Image, cluster.Status.ClusterVersion = "other", int(k.cluster)
		if objects, message := choose(t, c, cluster); (objects.Image != "other") != k.isRefused || (message != "") != k.isRefused {
			t.Errorf("%+v: the image is %s: %s", k, objects.Image, message)
		}
	}
}
