package charts

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/holdfast-storage/holdfast/deploy"
)

func TestChartsPassTheLinter(t *testing.T) {
	if out, err := runHelm(t, "", "lint", "--strict", operatorChart, clusterChart); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// allOptions are values for the optional manifests of the cluster chart.
const allOptions = `
cephBlockPools: [{name: rbd, storageClass: {enabled: true}}]
cephFileSystems: [{name: cephfs, storageClass: {enabled: true}}]
cephObjectStores: [{name: objects, storageClass: {enabled: true, name: holdfast-bucket}}]
cephBlockPoolsVolumeSnapshotClass: {enabled: true}
cephFileSystemVolumeSnapshotClass: {enabled: true}
monitoring: {enabled: true, createPrometheusRules: true}
`

func TestChartsHaveTheObjectsOfTheManifests(t *testing.T) {
	for name, c := range map[string]struct {
		chart, values string
		files         []string
	}{
		"the operator's defaults": {operatorChart, "", []string{"common.yaml", "operator.yaml"}},
		"the cluster's defaults":  {clusterChart, "", []string{"cluster.yaml"}},
		"the operator's options": {operatorChart, "{networkPolicies: {enabled: true, cilium: true}, openShift: {enabled: true}}", []string{
			"common.yaml", "operator.yaml", "network-policies.yaml", "network-policies-cilium.yaml", "openshift.yaml",
		}},
		"the cluster's options": {clusterChart, allOptions, []string{
			"cluster.yaml", "blockpool.yaml", "filesystem.yaml", "objectstore.yaml", "csi/rbd/storageclass.yaml", "csi/rbd/snapshotclass.yaml",
			"csi/cephfs/storageclass.yaml", "csi/cephfs/snapshotclass.yaml", "monitoring/podmonitor.yaml", "monitoring/podmonitor-agents.yaml",
			"monitoring/podmonitor-csi.yaml", "monitoring/podmonitor-operator.yaml", "monitoring/prometheusrule.yaml",
		}},
	} {
		for _, namespace := range []string{deploy.Namespace, "storage"} {
			const match, byDefault = "\n    match: size=", "\n    match: ''\n    useAllDevices: true\n    defaultMatch: size="
			want := parse(t, strings.NewReplacer(deploy.Namespace, namespace, match, byDefault).Replace(manifests(t, c.files...)))
			delete(want, "Namespace/"+namespace)
			if diff := cmp.Diff(want, render(t, c.chart, namespace, c.values)); diff != "" {
				t.Errorf("%s in %s differ (- manifests, + chart):\n%s", name, namespace, diff)
			}
		}
	}
}

// TestPruningKeepsWhatDataDependsOn checks the annotations that docs/guides/gitops.md lists. The charts render the same objects.
func TestPruningKeepsWhatDataDependsOn(t *testing.T) {
	_, block, _ := strings.Cut(string(must(os.ReadFile(repo+"/docs/guides/gitops.md"))(t)), "## Pruning and drift")
	var want map[string]string
	if err := yaml.Unmarshal([]byte(strings.TrimPrefix(strings.Split(block, "```")[1], "yaml")), &want); err != nil || len(want) != 3 {
		t.Fatalf("the manual lists %v: %v", want, err)
	}
	all := parse(t, manifests(t, "common.yaml", "operator.yaml", "cluster.yaml", "blockpool.yaml", "filesystem.yaml", "objectstore.yaml"))
	for key, o := range all {
		if !strings.HasPrefix(o.GetAPIVersion(), "holdfast.io/") && !strings.HasPrefix(o.GetName(), "holdfast-csi") &&
			!slices.Contains([]string{"CustomResourceDefinition", "Namespace", "CSIDriver"}, o.GetKind()) {
			continue
		}
		for name, value := range want {
			if got := o.GetAnnotations()[name]; got != value {
				t.Errorf("%s has %s=%q, want %q", key, name, got, value)
			}
		}
	}
}

func TestValuesReachTheirObjects(t *testing.T) {
	const class = "cephBlockPools: [{name: a, storageClass: {enabled: true, %s}}]"
	for _, c := range []struct{ chart, values, object, want string }{
		// A selector never adds to the default one, and an empty selection stays empty.
		{clusterChart, "cephClusterSpec: {storage: {deviceFilter: ^sdb$}}", "CephCluster/ceph", `"storage":{"deviceFilter":"^sdb$"}`},
		{clusterChart, "cephClusterSpec: {storage: {}}", "CephCluster/ceph", `"storage":{}`},
		{clusterChart, "cephClusterSpec: {mon: {allowMultiplePerNode: true}}", "CephCluster/ceph", `{"allowMultiplePerNode":true,"count":3}`},
		{clusterChart, "{clusterName: main, toolbox: {enabled: true}}", "CephCluster/main", `"toolbox":{"enabled":true}`},
		{clusterChart, "annotations: {a: b, helm.sh/resource-policy: delete}", "CephCluster/ceph", `"helm.sh/resource-policy":"keep"`},
		{clusterChart, "{clusterName: main, monitoring: {enabled: true}}", "PodMonitor/holdfast-csi", `"main-viewer-prometheus"`},
		{clusterChart, "monitoring: {createPrometheusRules: true, labels: {a: b}}", "PrometheusRule/holdfast", `"labels":{"a":"b"}`},
		{clusterChart, page, "CephCluster/ceph", `"ui":{"url":"https://example.org/storage/"}`},
		{clusterChart, page, "Ingress/ceph-ui", `backend-protocol":"HTTPS"`},
		{clusterChart, page, "Ingress/ceph-ui", `{"name":"ceph-ui","port":{"name":"https"}}},"path":"/storage"`},
		{clusterChart, routedPage("", ""), "CephCluster/ceph", `"ui":{"url":"https://example.org/"}`},
		{clusterChart, routedPage("", ""), "HTTPRoute/ceph-ui", `"backendRefs":[{"name":"ceph-ui","port":8443}]`},
		{clusterChart, routedPage("", ""), "BackendTLSPolicy/ceph-ui", `"name":"ceph-ui-ca"}],"hostname":"ceph-ui.storage.svc"`},
		{clusterChart, routedPage("ui: {certificateSecretName: c}", ""), "BackendTLSPolicy/ceph-ui", `{"hostname":"example.org","wellKnown`},
		{clusterChart, routedPage("", "backendTLSPolicy: false"), "BackendTLSPolicy/ceph-ui", "null"},
		{clusterChart, "cephObjectStores: [{name: s, route: {host: {name: h}, parentRefs: [{name: g}]}}]", "HTTPRoute/ceph-rgw-s", `"port":80}`},
		{clusterChart, routedPage("", ""), "HTTPRoute/ceph-ui", `"timeouts":{"request":"0s"}`},
		{clusterChart, routedPage("", `requestTimeout: ""`), "HTTPRoute/ceph-ui", `"value":"/"}}]}]`},
		{clusterChart, "cephObjectStores: [{name: s, ingress: {host: {name: h}}}]", "Ingress/ceph-rgw-s", `proxy-body-size":"0"`},
		{clusterChart, fmt.Sprintf(class, "isDefault: true"), "StorageClass/holdfast-a", `"storageclass.kubernetes.io/is-default-class":"true"`},
		{clusterChart, fmt.Sprintf(class, "allowVolumeExpansion: false"), "StorageClass/holdfast-a", `"allowVolumeExpansion":false`},
		{clusterChart, fmt.Sprintf(class, "name: b, parameters: {x: '{{ .Release.Namespace }}'}"), "StorageClass/b", `"pool":"a","x":"storage"`},
		{clusterChart, "cephFileSystems: [{name: f, storageClass: {enabled: true, pool: data0}}]", "StorageClass/holdfast-f", `"f-data0"`},
		{clusterChart, "cephBlockPoolsVolumeSnapshotClass: {enabled: true, isDefault: true}", "VolumeSnapshotClass/holdfast-rbd",
			`"snapshot.storage.kubernetes.io/is-default-class":"true"`},
		{clusterChart, "cephObjectStores: [{name: s, ingress: {host: {name: h}}}]", "Ingress/ceph-rgw-s", `"port":{"name":"http"}`},
		{clusterChart, "cephObjectStores: [{name: s, spec: {gateway: {port: 0}}, ingress: {host: {name: h}}}]", "Ingress/ceph-rgw-s",
			`"port":{"name":"https"}`},
		{clusterChart, "cephObjectStores: [{name: s, ingress: {host: {name: h}, port: 443}}]", "Ingress/ceph-rgw-s", `"port":{"name":"https"}`},
		{clusterChart, "extraObjects: [{apiVersion: holdfast.io/v1alpha1, kind: CephClient, metadata: {name: c}}]", "CephClient/c", `"keep"`},
		{clusterChart, "extraObjects: [{kind: A, metadata: {name: c, namespace: '{{ .Release.Namespace }}'}, text: '{{ $value }}'}]", "A/c",
			`"namespace":"storage"},"text":"{{ $value }}"`},
		{clusterChart, "annotations: {argocd.argoproj.io/sync-options: 'Prune=true, ServerSideApply=true'}", "CephCluster/ceph",
			`"Prune=false,Delete=false,ServerSideApply=true"`},
		{operatorChart, "image: {repository: r.example/h, tag: v2}", "Deployment/holdfast-operator", `"image":"r.example/h:v2"`},
		{operatorChart, "{csi: {kubeletDirPath: /k}, extraArgs: [-x]}", "Deployment/holdfast-operator", `=json","--kubelet-dir=/k","-x"]`},
		{operatorChart, "imagePullSecrets: [{name: s}]", "Deployment/holdfast-operator", `"imagePullSecrets":[{"name":"s"}]`},
		{operatorChart, "nodeSelector: {a: b}", "Deployment/holdfast-operator", `"nodeSelector":{"a":"b","kubernetes.io/os":"linux"}`},
		{operatorChart, "tolerations: [{key: a}]", "Deployment/holdfast-operator", `"tolerationSeconds":20},{"key":"a"}]`},
		{operatorChart, "resources: {limits: {memory: 1Gi}}", "Deployment/holdfast-operator", `{"limits":{"memory":"1Gi"},"requests":{`},
		{operatorChart, "crds: {objectBucketClaims: false}", "CustomResourceDefinition/objectbucketclaims.objectbucket.io", "null"},
	} {
		got := must(json.Marshal(render(t, c.chart, "storage", c.values)[c.object]))(t)
		if !strings.Contains(string(got), c.want) {
			t.Errorf("%s: %s lacks %s:\n%.1500s", c.values, c.object, c.want, got)
		}
	}
}

const page = "{cephClusterSpec: {dashboard: {enabled: true}}, ingress: {dashboard: {host: {name: example.org, path: /storage}}}}"

func routedPage(spec, route string) string {
	return "cephClusterSpec: {dashboard: {enabled: true}, " + spec + "}\n" +
		"route: {dashboard: {host: {name: example.org}, parentRefs: [{name: g}], " + route + "}}\n"
}

func TestWrongValuesAreRefused(t *testing.T) {
	for _, c := range []struct{ chart, values, want string }{
		// Each of these would otherwise fall back to the default, which selects every blank disk.
		{clusterChart, "cephClusterSpec: {storgae: {deviceFilter: ^sdb$}}", "storgae"},
		{clusterChart, "cephClusterSpec: {storage: null}", "storage"},
		{clusterChart, "rook-ceph-cluster: {}", "rook-ceph-cluster"},
		{clusterChart, "cephClusterSpec: {dashboard: {storage: {deviceFilter: ^sdb$}}}", "dashboard contains storage"},
		{clusterChart, "cephClusterSpec: {dashboard: {storage: null, deviceFilter: ^sdb$}}", "dashboard contains storage"},

		{clusterChart, "cephClusterSpec: {healthCheck: {daemonHealth: {network: {}}}}", "healthCheck contains network"},
		{clusterChart, "cephClusterSpec: {storage: {config: {encrypteddevice: 'true'}}}", "encrypteddevice"},
		{clusterChart, "cephBlockPools: [{name: a, storageClass: {name: b}}]", "enabled"},
		{clusterChart, "cephBlockPools: [{name: a, spec: {replicated: {size: three}}}]", "size"},
		{clusterChart, "ingress: {dashboard: {host: {name: example.org}}}", "cephClusterSpec.dashboard.enabled"},
		{clusterChart, routedPage("", "") + "ingress: {dashboard: {host: {name: other}}}", "one URL"},
		{clusterChart, "cephObjectStores: [{name: s, route: {host: {name: h}}}]", "needs parentRefs"},
		{clusterChart, "cephClusterSpec: {dataDirHostPath: /var/lib/rook/}", "Rook's teardown"},
		{clusterChart, "cephClusterSpec: {cephVersion: {image: 'ceph/ceph:v19'}}", "no holdfastd"},
		{clusterChart, "{cephBlockPools: &a [{name: a, storageClass: {enabled: true}}], cephFileSystems: *a}", "two StorageClasses"},
		{clusterChart, "cephBlockPools: [{name: a, spec: {erasureCoded: {dataChunks: 2, codingChunks: 1}}, storageClass: {enabled: true}}]",
			"dataPool: a"},
		{clusterChart, "cephFileSystems: [{name: f, storageClass: {enabled: true, pool: p}}]", "only data0"},
		{operatorChart, "image: {tag: 1.10}", "tag"},
	} {
		if _, err := template(t, c.chart, "storage", c.values); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: want an error about %s, got %v", c.values, c.want, err)
		}
	}
}

// TestTheManualsValuesAreValid renders the example of docs/guides/helm.md.
func TestTheManualsValuesAreValid(t *testing.T) {
	_, values, _ := strings.Cut(string(must(os.ReadFile(repo+"/docs/guides/helm.md"))(t)), "```yaml\n# values.yaml")
	values, _, _ = strings.Cut(values, "```")
	if got := render(t, clusterChart, "storage", values); got["StorageClass/holdfast-rbd"] == nil {
		t.Errorf("the example has no StorageClass: %v", got)
	}
}

// Argo CD renders an upgrade like an installation.
func TestValuesWithoutDisksMarkTheSelectorAsADefault(t *testing.T) {
	const want = `"storage":{"defaultMatch":"size=100GB..","match":"","useAllDevices":true}`
	for _, isUpgrade := range []string{"--is-upgrade=true", "--is-upgrade=false"} {
		text := must(runHelm(t, "", "template", "release", clusterChart, isUpgrade, "--set=toolbox.enabled=true"))(t)
		if got := must(json.Marshal(parse(t, text)["CephCluster/ceph"]))(t); !strings.Contains(string(got), want) {
			t.Errorf("%s: got %s", isUpgrade, got)
		}
	}
}
