package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// intendedDifferences lists the allowed differences between a cluster created by the operator and a cluster created by `holdfast up`, each
// with its reason.
var intendedDifferences = map[string]string{
	"operator: option osd osd_crush_initial_weight=0": "on several machines, only plans move data to a new OSD",
	"operator: option mds mds_join_fs=cephfs":         "the operator runs several file systems, each with its own servers",
	"operator: user " + config.Agent:                  "on one machine, the agent uses the administrator's key",
	"operator: pool default.rgw.otp: rgw":             "holdfast up offers no multi-factor authentication",
	"up: option mgr mgr_disabled_modules=LIST":        "only the supervisor restarts a manager to load a module that an administrator enables",
}

// TestUpAndTheOperatorConfigureCephAlike compares options, caps and pool applications. The operator's cluster starts empty.
func TestUpAndTheOperatorConfigureCephAlike(t *testing.T) {
	tier.Long(t)
	up := settingsOf(t, rawadmin.Of(t, realceph.Own(t, scratch.Dir(t, "alike"), "--no-csi", "--s3")))
	operator := settingsOf(t, operatorCluster(t))
	unused := maps.Clone(intendedDifferences)
	for side, pair := range map[string][2]map[string]string{"up": {up, operator}, "operator": {operator, up}} {
		for name, value := range pair[0] {
			other, both := pair[1][name]
			_, intended := intendedDifferences[side+": "+name]
			switch {
			case both && value != other:
				t.Errorf("%s: %s has %s", side, name, value)
			case !both && intended:
				delete(unused, side+": "+name)
			case !both:
				t.Errorf("only %s: %s %s", side, name, value)
			}
		}
	}
	for difference := range unused {
		t.Errorf("this difference is gone, so remove it from the list: %s", difference)
	}
}

var (
	daemonName = regexp.MustCompile(`^(mgr|mds|osd|client\.rgw)\..*`)
	// poolNames maps the operator's pool names to the names that `holdfast up` uses.
	poolNames = map[string]string{"cephfs-metadata": config.PoolMeta, "cephfs-data": config.PoolData}
)

// settingsOf describes a cluster's options, pool applications and users. The values are the users' caps. Daemons are named by their kind.
func settingsOf(t *testing.T, c ceph.Cluster) map[string]string {
	t.Helper()
	options, errOptions := commands.ConfigDump(t.Context(), c)
	users, errUsers := commands.AuthList(t.Context(), c)
	m, errMap := commands.OSDDump(t.Context(), c)
	if err := errors.Join(errOptions, errUsers, errMap); err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{}
	for _, o := range options {
		if !strings.HasPrefix(o.Name, "osd_mclock_max_capacity") { // an OSD stores the result of its own benchmark
			value := strings.TrimSuffix(o.Value, ".000000")
			if o.Name == "mgr_disabled_modules" { // tests/upgrade/ceph compares the list with a golden file
				value = "LIST"
			}
			settings[fmt.Sprintf("option %s %s=%s", daemonName.ReplaceAllString(o.Section, "$1"), o.Name, value)] = ""
		}
	}
	for _, u := range users {
		settings["user "+daemonName.ReplaceAllString(u.Name, "$1")] = fmt.Sprint(u.Caps)
	}
	for _, p := range m.Pools {
		if !placement.OfManager(p.Name) { // the manager creates this pool at an unpredictable time
			settings["pool "+cmp.Or(poolNames[p.Name], p.Name)+": "+strings.Join(slices.Sorted(maps.Keys(p.Applications)), ",")] = ""
		}
	}
	return settings
}

// operatorCluster uses the operator's code to create a block pool, a file system and an object store in an empty cluster.
func operatorCluster(t *testing.T) ceph.Cluster {
	t.Helper()
	c := bed(t)
	version, err := config.Installed(t.Context(), command.System{})
	if err != nil {
		t.Fatal(err)
	}
	id, err := identity.Ensure(t.Context(), c.Client, name, version, "")
	if err != nil {
		t.Fatal(err)
	}
	dir := scratch.Dir(t, "bare") // short enough for sockets
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	pod := bareCluster{t: t, dir: dir, where: daemon.Cluster{FSID: id.FSID, Monitors: []daemon.Monitor{{ID: "a", Address: bareAddress}}}}
	s := &resources.Connection{
		Cluster: pod.start(id), Builder: pods.Cluster{Namespace: name.Namespace, Name: name.Name},
		Observed: operatortest.WithOSDs(operatortest.Observed("a"), "", "", ""), ID: id,
		PlacementStatus: func(context.Context) (string, error) { return "", nil },
	}
	s.Plans = operatortest.InlinePlans{Cluster: s}
	c.observer.Assume(name, s.Observed)
	pod.await("the block pool", func() error {
		return c.resources.EnsureBlockPool(t.Context(), s, &v1alpha1.CephBlockPool{ObjectMeta: metaOf(config.PoolRBD)})
	})

	fs := &v1alpha1.CephFilesystem{ObjectMeta: metaOf(config.Filesystem)}
	fs.Spec.MetadataServer.ActiveCount, fs.Spec.DataPools = 1, []v1alpha1.DataPoolSpec{{Name: "data"}}
	pod.await("the file system", func() error {
		return waitsFor(c.resources.EnsureFilesystem(t.Context(), s, fs), "0 of 1 metadata servers")
	})
	server := config.Ref{Kind: config.MDS, ID: "cephfs-a"}
	var secret corev1.Secret
	if err := c.Get(t.Context(), client.ObjectKeyFromObject(s.Builder.Keyring(server, nil)), &secret); err != nil {
		t.Fatal(err)
	}
	pod.run(pod.prepare(server, secret.Data["keyring"]))
	pod.await("the metadata server", func() error { return c.resources.EnsureFilesystem(t.Context(), s, fs) })

	store := &v1alpha1.CephObjectStore{ObjectMeta: metaOf("default")}
	store.Spec.Gateway = v1alpha1.GatewaySpec{SecurePort: 443, Instances: 1}
	pod.await("the object store", func() error {
		return waitsFor(c.resources.EnsureObjectStore(t.Context(), s, store), "no gateway is running yet")
	})
	return s
}

// waitsFor returns nil if the reconciler got as far as waiting for a daemon.
func waitsFor(err error, text string) error {
	if strings.Contains(fmt.Sprint(err), text) {
		return nil
	}
	return fmt.Errorf("want %q: %w", text, err)
}
