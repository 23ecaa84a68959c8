package convert

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func resource(kind, spec string) string {
	return "---\n{apiVersion: ceph.rook.io/v1, kind: " + kind + ", metadata: {name: one}, spec: {" + spec + "}}\n"
}

func clusterWith(spec string) string { return resource("CephCluster", spec) }
func disksWith(fields string) string {
	return clusterWith("storage: {useAllNodes: true, " + fields + "}")
}

func classWith(parameters string) string {
	return "---\n{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: one}, provisioner: rook-ceph.rbd.csi.ceph.com, " +
		"parameters: {pool: one, " + parameters + "}}\n"
}

func fluxWith(spec string) string {
	return "---\n{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, spec: {chartRef: {name: rook-ceph-cluster}, " + spec + "}}\n"
}

func argoWith(source string) string {
	return "---\n{apiVersion: argoproj.io/v1alpha1, kind: Application, spec: {sources: [{chart: rook-ceph}, {ref: git}, {" + source + "}]}}\n"
}

func argoHelm(helm string) string { return argoWith("chart: rook-ceph-cluster, helm: {" + helm + "}") }

func affinity(key string) string {
	return "{nodeAffinity: {" + requiredKey + ": {nodeSelectorTerms: [{matchExpressions: [{key: " + key + ", operator: Exists}]}]}}}"
}

// convert returns the objects in JSON without quotes, and the report.
func convert(t *testing.T, input string, options Options) (result Result, output, notes string) {
	t.Helper()
	options.Namespace = "storage"
	result, err := converter(t).Convert([]File{{"in", []byte(input)}}, options)
	must(t, err)
	text, err := json.Marshal([]any{result.Objects, result.Values})
	must(t, err)
	return result, strings.ReplaceAll(string(text), `"`, ""), reportOf(result)
}

// emptyCluster is the output for a CephCluster without settings.
const emptyCluster = "spec:{network:{connections:{encryption:{enabled:false}}}}"

func TestInputsKeepTheirMeaning(t *testing.T) {
	const filter = "cephClusterSpec: {storage: {deviceFilter: sdb}}"
	for name, c := range map[string]struct{ input, output, note string }{
		"an umbrella chart":  {"{rook-ceph: {}, rook-ceph-cluster: {" + filter + "}}", "storage:{deviceFilter:sdb,useAllNodes:true}", ""},
		"helm get values":    {"USER-SUPPLIED VALUES:\n" + filter, "deviceFilter:sdb", ""},
		"later files win":    {filter + "\n---\ncephClusterSpec: {storage: {deviceFilter: sdc}}", "deviceFilter:sdc", ""},
		"a repeated key":     {"cephClusterSpec: {mon: {count: 1, count: 5}}", "mon:{count:5}", "this key is repeated later"},
		"an unknown value":   {"{toolbox: {}, annotations: {a: b}}", "", "warning: annotations: this value is dropped"},
		"null is no default": {"cephClusterSpec: {storage: null}", "", "the output selects none"},
		"valuesObject wins":  {argoHelm("values: 'clusterName: a', valuesObject: {clusterName: b}"), "name:b,", "Argo CD ignores it"},
		"parameters": {argoHelm(`values: 'cephBlockPools: [{name: a}]', parameters: [{name: 'cephBlockPools[0].spec.replicated.size', ` +
			`value: '2'}, {name: 'cephClusterSpec.labels.all.a\.b', value: 'true'}]`), "labels:{all:{a.b:true}}", "spec.failureDomain"},
		"a file for valueFiles": {argoHelm("valueFiles: [$git/v.yaml]") + "---\n" + filter, "deviceFilter:sdb", "read from in"},
		"inline values win":     {fluxWith("valuesFrom: [{name: a}], values: {clusterName: b}") + "---\nclusterName: a", "name:b,", ""},
		"targetPath": {fluxWith("valuesFrom: [{kind: ConfigMap, name: a, valuesKey: k, targetPath: cephClusterSpec.mon.count}]") +
			"---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {k: '5'}}", "mon:{count:5}", ""},
		"variables": {clusterWith("mon: {count: '${N}'}, network: {provider: host, addressRanges: {public: ['${NET}']}}"),
			"public:[${NET}]", "values are not checked"},
		"ceph.conf wins": {"{cephClusterSpec: {cephConfig: {osd: {a-b: 1}}}, configOverride: \"[osd]\\na b = '2 #' # c\"}", "osd:{a_b:2 #}", ""},
		"one copy":       {resource("CephBlockPool", "replicated: {size: 1}"), "requireSafeReplicaSize:false", "added"},
		"only TLS":       {resource("CephObjectStore", "gateway: {securePort: 443}"), "port:0", ""},
		"a ratio":        {disksWith("fullRatio: 0.9"), "fullRatio:0.9", ""},
		"encrypted nodes": {clusterWith("storage: {useAllDevices: true, nodes: [{name: a, config: {encryptedDevice: true}}]}"),
			"config:{encryptedDevice:true},nodes:[{name:a}]", ""},
		"a DB device stays with its nodes": {clusterWith("storage: {devices: [{name: sdb, config: {metadataDevice: /dev/disk/by-id/x}}], " +
			"nodes: [{name: a}, {name: b, devices: [{name: sdc}]}]}"),
			"storage:{devices:[{name:sdb}],nodes:[{config:{metadataDevice:/dev/disk/by-id/x},name:a},{devices:[{name:sdc}],name:b}]}", ""},
		"the nodes of OSDs": {clusterWith("placement: {all: " + affinity("a") + ", osd: " + affinity("b") +
			", prepareosd: " + affinity("c") + "}"),
			"[{matchExpressions:[{key:a,operator:Exists},{key:b,operator:Exists},{key:c,operator:Exists}]}]", "are merged here"},
		"Rook's pods": {clusterWith("placement: {mgr: {podAntiAffinity: {" + requiredKey + ": [{topologyKey: a, namespaces: [rook-ceph], " +
			"labelSelector: {matchExpressions: [{key: app, operator: In, values: [rook-ceph-osd, rook-ceph-osd-prepare]}]}}]}}}"),
			"[{key:holdfast.io/kind,operator:In,values:[osd]}]},namespaces:[storage]", ""},
		"tolerations of OSDs": {clusterWith("placement: {all: {tolerations: [{key: a, operator: Exists}]}, prepareosd: {tolerations: " +
			"[{key: b, value: x}]}, osd: {tolerations: [{key: a, value: v}, {key: b, value: x}, {key: b, value: z}, {operator: Exists}]}}"),
			"osd:{tolerations:[{key:a,value:v},{key:b,value:x}]}", "tolerations[2]: this toleration is dropped"},
		"the usual min_size": {resource("CephBlockPool", "replicated: {size: 3}, parameters: {min_size: '2'}"), "size:3", "it is dropped"},
		"another clusterID":  {classWith("clusterID: other"), "", "the input names no namespace"},
		"a pool on SSDs":     {resource("CephBlockPool", "deviceClass: ssd, replicated: {size: 3}"), "deviceClass:ssd", "includes NVMe disks"},
		"stray values":       {fluxWith("") + "\n---\ntoolbox: {enabled: true}", "toolbox:{enabled:true}", "does not refer to these values"},
		"no patches": {clusterWith("") + "---\n{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, spec: {patches: []}}",
			emptyCluster, "not part of"},
		"a default min_size":    {clusterWith("cephConfig: {global: {osd_pool_default_min_size: '2'}}"), "", "no effect on Holdfast's pools"},
		"the operator's values": {clusterWith("") + "---\n{monitoring: {enabled: true}, tolerations: [{}]}", emptyCluster, "Rook's operator"},
		"two address ranges": {clusterWith("network: {provider: host, addressRanges: {public: [10.0.0.0/24]}}, " +
			"cephConfig: {global: {public_network: 10.9.0.0/24}}"), "public:[10.9.0.0/24]", "these ranges are replaced"},
		"Rook wipes other OSDs": {clusterWith("cleanupPolicy: {wipeDevicesFromOtherClusters: true}"), emptyCluster, "turn this off in Rook"},
		"a bucket claim":        {clusterWith("") + "---\n{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim}", "", "replace Rook's"},
		"the toolbox": {clusterWith("") + "---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: rook-ceph-tools}}",
			"toolbox:{enabled:true}", ""},
		"the namespace of Secrets": {classWith(""), "provisioner-secret-namespace:storage", "this parameter refers to is not in the input"},
	} {
		result, output, notes := convert(t, c.input, Options{})
		if !result.Converted || !strings.Contains(output, c.output) || !strings.Contains(notes, c.note) {
			t.Errorf("%s: want %q and the note %q, got\n%s\n%s", name, c.output, c.note, output, notes)
		}
		if name != "variables" {
			checkAccepted(t, result)
		}
	}
}

func TestWhatCannotBeKeptIsRefusedByItsField(t *testing.T) {
	const db = "devices: [{name: sdb, config: {metadataDevice: /dev/disk/by-id/x}}, {name: sdc"
	for input, want := range map[string]string{
		clusterWith("stroage: {useAllNodes: true}"):                                         "spec.stroage: Holdfast has no such field",
		clusterWith("dashboard: {colour: red}"):                                             "spec.dashboard.colour: ",
		clusterWith("mon: {count: 7}"):                                                      "spec.mon.count: want 1, 3 or 5",
		clusterWith("external: {enable: true}"):                                             "spec.external.enable: ",
		clusterWith("network: {provider: multus}"):                                          "spec.network.provider: ",
		clusterWith("security: {kms: {tokenSecretName: a}}"):                                "spec.security.kms: ",
		clusterWith("cephConfig: {global: {public_network: 10.0.0/8}}"):                     "spec.cephConfig.global.public_network: ",
		clusterWith("") + clusterWith(""):                                                   "the input has more than one CephCluster",
		disksWith("deviceFilter: '('"):                                                      "spec.storage.deviceFilter: want a regular",
		disksWith("useAllDevices: 'false'"):                                                 "spec.storage.useAllDevices: want true or false",
		disksWith("devices: [{name: a}, {name: b}], config: {metadataDevice: sda4}"):        "spec.storage.config.metadataDevice: a partition",
		disksWith("devicePathFilter: by-partlabel/osd"):                                     "spec.storage.devicePathFilter: a filter",
		disksWith("config: {osdsPerDevice: '2'}"):                                           "spec.storage.config.osdsPerDevice: ",
		disksWith("config: {crushRoot: a}"):                                                 "spec.storage.config.crushRoot: all OSDs",
		disksWith("deviceFilter: a, config: {metadataDevice: md0}"):                         "spec.storage.config.metadataDevice: Holdfast does",
		disksWith(db + ", config: {metadataDevice: /dev/vg/y}}]"):                           "spec.storage.devices[1].config.metadataDevice",
		disksWith(db+"}]") + resource("CephBlockPool", "failureDomain: osd"):                "spec.storage.devices[0].config.metadataDevice",
		disksWith("devices: [{name: a, config: {encryptedDevice: 'true'}}, {name: b}]"):     "spec.storage.devices[0].config.encryptedDevice: ",
		disksWith("deviceFilter: sd|nvme") + resource("CephBlockPool", "deviceClass: nvme"): "spec.deviceClass: Ceph classifies NVMe disks as",

		resource("CephObjectStore", "zone: {name: a}"):       "spec.zone: ",
		resource("CephBlockPool", "name: other"):             "spec.name: ",
		classWith("imageFeatures: 'layering,journaling'"):    "parameters.imageFeatures: want",
		classWith("clusterID: " + strings.Repeat("ab", 16)):  "parameters.clusterID: ",
		classWith("dataPool: '{{ .Values.pool }}'"):          "parameters.dataPool: templates",
		classWith("csi.storage.k8s.io/fstype: btrfs"):        "parameters[csi.storage.k8s.io/fstype]: want one of",
		fluxWith("valuesFrom: [{kind: ConfigMap, name: a}]"): "spec.valuesFrom[0]: these values are not in the input",
		fluxWith("postRenderers: [{kustomize: {}}]"):         "spec.postRenderers: ",
		argoHelm("valueFiles: [v.yaml]"):                     "spec.sources[2].helm.valueFiles[0]: these values are not",
		argoWith("path: a/rook-ceph-cluster, helm: {}"):      "spec.sources[2].path: these values are not",
		"{toolbox: {}, cephObjectRealms: [{name: a}]}":       "cephObjectRealms: ",
		"configOverride: nonsense":                           "configOverride: want [SECTION]",
		"name: something else":                               "this is neither",
	} {
		result, _, notes := convert(t, input, Options{})
		if result.Converted || result.Objects != nil || !strings.Contains(notes, "refused: "+want) {
			t.Errorf("%s: want the refusal %q, got\n%s", input, want, notes)
		}
	}
}

func TestInputsThatWouldWeakenTheClusterAreRefused(t *testing.T) {
	const flux = "---\n{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a}, spec: "
	const argo = "---\n{apiVersion: argoproj.io/v1alpha1, kind: Application, spec: {sources: ["
	pool := strings.Replace(resource("CephBlockPool", "replicated: {size: 3}"), "name: one", "name: one, namespace: rook-ceph", 1)
	for _, test := range [][2]string{
		{fluxWith("") + "---\n{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, spec: {patches: [{}]}}", "Kustomization changes"},
		{fluxWith("") + "---\n{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization, patches: [{}]}", "Kustomization changes"},
		{clusterWith("") + "---\n{apiVersion: argoproj.io/v1alpha1, kind: Application, spec: {source: {kustomize: {patches: [{}]}}}}",
			"Application changes"},
		{flux + "{chartRef: {name: rook-ceph-cluster}}}\n" + flux + "{valuesFrom: [{name: site}]}}", "a patch of another HelmRelease"},
		{resource("CephBlockPool", "replicated: {size: 2}, parameters: {min_size: '2'}"), "would use a min_size of 1"},
		{resource("CephBlockPool", "replicated: {size: 2}") + "\n---\n" + clusterWith("cephConfig: {global: {osd_pool_default_min_size: '2'}}"),
			"would use a min_size of 1"},
		{resource("CephBlockPool", "erasureCoded: {dataChunks: 2, codingChunks: 2}, parameters: {min_size: 4}"), "a min_size of 3"},
		{pool + classWith("clusterID: rook-ceph-external"), "belongs to another Ceph cluster"},
		{pool + "\n---\n" + clusterWith("") + classWith("clusterID: rook-ceph-external"), "belongs to another Ceph cluster"},
		{flux + "{chartRef: {name: rook-ceph-cluster}, cephClusterSpec: {}}}", "spec.cephClusterSpec: values are not read"},
		{flux + "{chartRef: {name: rook-ceph-cluster, values: {cephClusterSpec: {}}}}}", "spec.chartRef: values are not read"},
		{flux + "{chartRef: {name: rook-ceph-cluster}, value: {}}}", "spec.value: values are not read"},
		{flux + "{chartRef: {name: rook-ceph-cluster}}, values: {}}", "values: values are not read"},
		{flux + "{chart: {spec: {chart: rook-ceph-cluster, valuesFile: a.yaml}}}}", "valuesFile: values are not read"},
		{argo + "{chart: rook-ceph-cluster, helm: {valuesFiles: [a.yaml]}}]}}", "valuesFiles: values are not read"},
		{argo + "{chart: rook-ceph-cluster, valuesObject: {}}]}}", "valuesObject: values are not read"},
		{pool + "\n---\n{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: a, namespace: b}}", "CephBlockPool belongs to another"},
		{pool + "\n---\n{apiVersion: ceph.rook.com/v1, kind: CephCluster}", "want ceph.rook.io/v1"},
		{"{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: b}, provisioner: rook-ceph.rbd.csi.ceph.com, " +
			"allowedTopologies: [{matchLabelExpressions: [{key: topology.rook-ceph.rbd.csi.ceph.com/zone}]}]}", "only Rook's driver"},
		{"toolbox: {}\n" + argo + "{path: infra/rook-ceph, helm: {valueFiles: [a.yaml, b.yaml]}}]}}", "cannot determine whether"},
		{"toolbox: {}\n" + argoWith("path: infra/storage, helm: {valueFiles: [a.yaml, disks.yaml]}"), "cannot determine whether"},
		{"toolbox: {}\n---\n{apiVersion: argoproj.io/v1alpha1, kind: ApplicationSet, spec: {generators: [{list: {elements: " +
			"[{chart: rook-ceph}, {chart: storage}]}}], template: {spec: {source: {chart: '{{chart}}', helm: {}}}}}}", "cannot determine whether"},
		{"toolbox: {}\n" + flux + "{chartRef: {name: ceph}, values: {chart: rook-ceph}}}", "cannot determine whether"},
		{"toolbox: {}\n" + flux + "{chartRef: {name: ceph}, valuesFrom: [{name: a}, {name: b}]}}", "cannot determine whether"},
		{flux + "{chart: {spec: {chart: ./rook-ceph}}, values: {rook-ceph-cluster: {}}, valuesFrom: [{name: a}]}}", "not in the input"},
		{pool + "\n---\n{apiVersion: helm.cattle.io/v1, kind: HelmChart, spec: {chart: rook-ceph-cluster}}", "HelmChart are not read"},
		{pool + "\n---\n{apiVersion: argoproj.io/v1alpha1, kind: ApplicationSet, spec: {template: {spec: {source: " +
			"{chart: rook-ceph-cluster}}}}}", "ApplicationSet are not read"},
		{"toolbox: {}\n" + flux + "{chartRef: {name: ceph}, values: {cephFileSystems: []}}}", "cannot determine whether"},
		{"toolbox: {}\n---\n{apiVersion: argoproj.io/v1alpha1, kind: ApplicationSet, spec: {a: {helm: {}}}}", "cannot determine whether"},
		{pool + "\n" + flux + "{chartRef: {name: rook-ceph}, values: {alias: {cephClusterSpec: {}}}}}", "HelmRelease are not read"},
		{flux + "{values: {rook-ceph-cluster: {enabled: false}}}}", "disable the chart"},
		{argo + "{chart: rook-ceph-cluster}, {kustomize: {patches: [{}]}}]}}", "Application changes"},
		{clusterWith("") + argo + "{chart: rook-ceph}, {kustomize: {patches: [{}]}}]}}", "Application changes"},
	} {
		if result, _, notes := convert(t, test[0], Options{}); result.Converted || !strings.Contains(notes, test[1]) {
			t.Errorf("%s: want the refusal %q, got\n%s", test[0], test[1], notes)
		}
	}
	if result, _, notes := convert(t, pool+classWith("clusterID: rook-ceph"), Options{}); !result.Converted {
		t.Errorf("a class of the same cluster:\n%s", notes)
	}
	for _, operator := range []string{
		flux + "{chart: {spec: {chart: rook-ceph}}, valuesFrom: [{name: a}]}}", argo + "{chart: rook-ceph, helm: {valueFiles: [a.yaml]}}]}}",
	} {
		if result, _, notes := convert(t, "toolbox: {}\n"+operator, Options{}); !result.Converted {
			t.Errorf("values next to the release of Rook's operator:\n%s", notes)
		}
	}
}

func TestObjectsAndClassesMustBelongToOneCluster(t *testing.T) {
	in := func(namespace, kind, spec string) string {
		return "\n---\n" + strings.Replace(resource(kind, spec), "name: one", "name: one, namespace: "+namespace, 1)
	}
	release, pool := fluxWith("targetNamespace: ceph"), in("other", "CephBlockPool", "replicated: {size: 3}")
	user := in("apps", "CephObjectStoreUser", "store: ceph-objectstore")
	for input, foreign := range map[string]bool{
		release + pool: true,
		release + in("other", "CephClient", "caps: {mon: allow r}"):      true,
		release + user + classWith("clusterID: apps"):                    true,
		release + user + classWith("clusterID: ceph"):                    false,
		release + classWith("clusterID: '{{ .Release.Namespace }}'"):     false,
		"cephClusterSpec: {}" + user + classWith("clusterID: rook-ceph"): false,
		fluxWith("targetNamespace: '${NAMESPACE}'") + pool:               false,
	} {
		result, _, notes := convert(t, input, Options{})
		if result.Converted == foreign || strings.Contains(notes, "belongs to another Ceph cluster") != foreign {
			t.Errorf("%s: want a refusal: %t, got\n%s", input, foreign, notes)
		}
	}
}

func TestValuesFilesInTheWrongOrderAreRefused(t *testing.T) {
	for names, want := range map[string]bool{
		"base/values.yaml prod/values.yaml": true, "a.yaml b.yaml": true, "values.yaml ../prod/values.yaml": true,
		"prod/values.yaml base/values.yaml": false, "base/values.yaml base/values.yaml": false, "a.yaml b.yaml c.yaml": false,
	} {
		files := []File{{"app", []byte(argoHelm("valueFiles: [$git/base/values.yaml, $git/prod/values.yaml]"))}}
		for name := range strings.FieldsSeq(names) {
			files = append(files, File{name, []byte("toolbox: {}")})
		}
		if result, err := converter(t).Convert(files, Options{Namespace: "a"}); err != nil || result.Converted != want {
			t.Errorf("%s: converted: %t, %v\n%s", names, result.Converted, err, reportOf(result))
		}
	}
}

func TestFiltersForPartitionsAreRefused(t *testing.T) {
	for filter, refused := range map[string]bool{
		"deviceFilter: '^nvme.n1p4'": true, "deviceFilter: '^(sdb|sd[a-c][34])$'": true, "devicePathFilter: '^/dev/sda3'": true,
		`deviceFilter: '^nvme\dn1p.*'`: true, `deviceFilter: '^sd[a-z]+\d'`: true, "deviceFilter: '^nvme0n1(p4)?'": false,
		"devicePathFilter: 'ACME.*part4'": true, "devicePathFilter: 'by-id/.*-part$'": true, "deviceFilter: '^md[0-9]+'": true,
		"devicePathFilter: 'by-id/dm-name'": true, "devicePathFilter: 'by-id/ata-Spart4'": false, "devicePathFilter: 'by-id/ata-amd1'": false,
		"deviceFilter: '^nvme[0-9]n1$'": false, "deviceFilter: '^sd[a-z][0-9]*'": false, "devicePathFilter: 'by-id/nvme-hp1'": false,
	} {
		if result, _, notes := convert(t, disksWith(filter), Options{}); result.Converted == refused {
			t.Errorf("%s: want a refusal: %t, got\n%s", filter, refused, notes)
		}
	}
}

func TestClassesWithAPrefixAreNoDefault(t *testing.T) {
	_, output, _ := convert(t, "cephFileSystemVolumeSnapshotClass: {enabled: true}", Options{ClassPrefix: "new-"})
	if !strings.Contains(output, "name:new-ceph-block") || strings.Contains(output, "is-default-class") {
		t.Error(output)
	}
}

func TestValuesWithoutAClusterSelectNoDisks(t *testing.T) {
	if _, output, _ := convert(t, resource("CephBlockPool", ""), Options{Values: true}); !strings.Contains(output, "{storage:{}}") {
		t.Error(output)
	}
}

func TestTheReportHasNoValuesOfSecrets(t *testing.T) {
	for _, values := range []string{
		"cephClusterSpec: {cephConfig: {global: {password: hunter2, ms_client_mode: hunter2}}, mon: {count: hunter2}}",
		"cephClusterSpec: {token: hunter2, storage: {deviceFilter: (hunter2}}",
		"configOverride: hunter2", "a: *hunter2", "hunter2", "a: 'hunter2",
	} {
		secret := fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, metadata: {name: a}, data: {values.yaml: '%s'}}\n",
			base64.StdEncoding.EncodeToString([]byte(values)))
		result, _, notes := convert(t, fluxWith("valuesFrom: [{kind: Secret, name: a}]")+secret, Options{})
		if result.Converted || strings.Contains(notes, "hunter2") {
			t.Errorf("%s:\n%s", values, notes)
		}
	}
}

func TestUnreadableInputIsAnError(t *testing.T) {
	bomb := "a0: &a0 [x, x]\n"
	for i := range 40 {
		bomb += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for _, input := range []string{"", "a: [", "a: &a [*a]", bomb, "name: {{ .Values.name }}", "{apiVersion: v1, kind: Namespace}"} {
		if _, err := converter(t).Convert([]File{{"in", []byte(input)}}, Options{Namespace: "a"}); !errors.Is(err, fault.Invalid) {
			t.Errorf("%.40q: %v", input, err)
		}
	}
}

// Values that are overlooked leave the chart's default, which selects all disks.
func TestValuesThatMaySelectDisksAreNeverOverlooked(t *testing.T) {
	const (
		sdb     = "{cephClusterSpec: {storage: {deviceFilter: sdb}}}"
		release = "---\n{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {namespace: own}, spec: {%s}}\n"
		values  = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: v, namespace: %s}, data: {values.yaml: '%s'}}\n"
	)
	from := fmt.Sprintf(release, "chartRef: {name: rook-ceph-cluster}, valuesFrom: [{kind: ConfigMap, name: v}]")
	inGit := fmt.Sprintf(release, "chart: {spec: {chart: ./charts/rook-ceph-cluster, sourceRef: {kind: GitRepository}}}")
	for input, converts := range map[string]bool{
		argoHelm("valuesObject: {cluster: " + sdb + "}"): false,
		"{monitoring: {}, cluster: " + sdb + "}":         false,
		inGit:                                            false,
		inGit + "---\n" + sdb:                            true,
		from + fmt.Sprintf(values, "other", "{}"):        false,
		from + fmt.Sprintf(values, "other", "{}") + fmt.Sprintf(values, "own", sdb): true,
		from + fmt.Sprintf(values, "''", "{}") + fmt.Sprintf(values, "own", sdb):    false,
	} {
		result, output, notes := convert(t, input, Options{})
		if result.Converted != converts || strings.Contains(output, "useAllDevices") {
			t.Errorf("%s:\n%s\n%s", input, output, notes)
		}
	}
}
