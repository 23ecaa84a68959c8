package steps

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

func TestRookUsersAreRecognized(t *testing.T) {
	for name, want := range map[string]bool{
		"client.csi-rbd-node": true, "client.csi-cephfs-provisioner.12": true, "client.rgw.my.store.a": true, "client.crash": true,
		"client.admin": false, "client.hf-csi-node": false, "client.rgw.my-store": false, "client.rgw.other.a": false,
		"client.csi-rbd-node-second-cluster": false, "client.osd-lockbox.1": false, "mgr.a": false, "mds.files-a": false,
	} {
		if got := isRookUser(name, []string{"my-store"}); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestRookFilesIncludeReplacedMonitors(t *testing.T) {
	dir, entries := rookFiles(state.Plan{LastMonitor: "c", Daemons: []state.Daemon{{Dir: "/var/lib/rook/mon-c"}, {Kind: "osd"}}}, "rook-ceph")
	if want := []string{"rook-ceph", "exporter", "mon-a", "mon-b", "mon-c"}; dir != "/var/lib/rook" || !slices.Equal(entries, want) {
		t.Errorf("got %s, %v", dir, entries)
	}
}

func TestDefinitionsStayForHelmAndGit(t *testing.T) {
	const release = "meta.helm.sh/release-name"
	for want, m := range map[string]metadata{
		"":                              {},
		"the Helm release drivers":      {Annotations: map[string]string{release: "drivers"}},
		"the Argo CD application rook":  {Annotations: map[string]string{"argocd.argoproj.io/tracking-id": "rook:apps/Deployment:ns/name"}},
		"the Flux Kustomization stores": {Labels: map[string]string{"kustomize.toolkit.fluxcd.io/name": "stores"}},
		"the Flux HelmRelease rook": {
			Annotations: map[string]string{release: "ns-rook"}, Labels: map[string]string{"helm.toolkit.fluxcd.io/name": "rook"},
		},
	} {
		decided := decideRemnants([]Remnant{
			{Name: "definition", stage: ofDefinitions}, {Name: "user", stage: ofCredentials, UsedBy: []string{"a connection"}},
			{Name: "driver", stage: ofCephCSI, Owner: ownerOf(m)},
		}, []string{"user"})
		var got []string
		for _, r := range decided {
			got = append(got, r.Name+": "+r.Stays)
		}
		reasons := []string{"driver: it belongs to " + want, "user: --keep", "definition: until " + want + " is removed"}
		if want == "" {
			reasons = []string{"driver: ", "user: --keep", "definition: "}
		}
		if diff := cmp.Diff(reasons, got); diff != "" || CheckUnused(decided) != nil {
			t.Errorf("%s, %v", diff, CheckUnused(decided))
		}
	}
}
