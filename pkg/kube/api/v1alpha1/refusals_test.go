package v1alpha1_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	crdvalidation "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// mostOfACRD is the size limit of a client-side `kubectl apply`, which stores the manifest as JSON in an annotation.
const mostOfACRD = 256 << 10

// server validates objects of one kind with the API server's own code.
type server struct {
	schema *schema.Structural
	values validation.SchemaValidator
	rules  *cel.Validator
}

// servers builds a server for each CRD in deploy, by kind.
func servers(t *testing.T) map[string]server {
	t.Helper()
	files, err := filepath.Glob("../../../../deploy/crd/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no CRDs: %v", err)
	}
	all := map[string]server{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if stored, err := yaml.YAMLToJSON(data); err != nil || len(stored) > mostOfACRD {
			t.Errorf("%s has %d bytes as JSON, and kubectl apply takes %d: %v", file, len(stored), mostOfACRD, err)
		}
		var written apiextensionsv1.CustomResourceDefinition
		if err := yaml.UnmarshalStrict(data, &written); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		apiextensionsv1.SetDefaults_CustomResourceDefinition(&written)
		apiextensionsv1.SetDefaults_CustomResourceDefinitionSpec(&written.Spec)
		written.Status.StoredVersions = []string{v1alpha1.Version.Version}
		var crd apiextensions.CustomResourceDefinition
		if err := apiextensionsv1.Convert_v1_CustomResourceDefinition_To_apiextensions_CustomResourceDefinition(&written, &crd, nil); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		if errs := crdvalidation.ValidateCustomResourceDefinition(t.Context(), &crd); len(errs) > 0 {
			t.Fatalf("%s: %v", file, errs.ToAggregate())
		}
		has, err := apiextensions.GetSchemaForVersion(&crd, v1alpha1.Version.Version)
		if err != nil {
			t.Fatal(err)
		}
		var s server
		if s.schema, err = schema.NewStructural(has.OpenAPIV3Schema); err != nil {
			t.Fatal(err)
		}
		if s.values, _, err = validation.NewSchemaValidator(has.OpenAPIV3Schema); err != nil {
			t.Fatal(err)
		}
		s.rules = cel.NewValidator(s.schema, true, celconfig.PerCallLimit)
		all[crd.Spec.Names.Kind] = s
	}
	return all
}

func parse(t *testing.T, manifest string) map[string]any {
	t.Helper()
	text, err := yaml.YAMLToJSON([]byte(manifest))
	if err != nil {
		t.Fatalf("%s: %v", manifest, err)
	}
	var object map[string]any
	if err := json.Unmarshal(text, &object); err != nil { // keeps integers as integers, like the API server
		t.Fatalf("%s: %v", manifest, err)
	}
	return object
}

// refuses returns the API server's errors for a manifest, or "" if it is accepted. If old is not nil, the manifest is an update of old.
func (s server) refuses(t *testing.T, object, old map[string]any) string {
	t.Helper()
	var messages []string
	for _, path := range pruning.PruneWithOptions(object, s.schema, true, schema.UnknownFieldPathOptions{TrackUnknownFieldPaths: true}) {
		messages = append(messages, `unknown field "`+path+`"`)
	}
	defaulting.Default(object, s.schema)
	var errs field.ErrorList
	if old == nil {
		errs = validation.ValidateCustomResource(nil, object, s.values)
	} else {
		errs = validation.ValidateCustomResourceUpdate(nil, object, old, s.values)
	}
	if len(errs) == 0 {
		var before any
		if old != nil {
			defaulting.Default(old, s.schema)
			before = old
		}
		errs, _ = s.rules.Validate(t.Context(), nil, s.schema, object, before, celconfig.RuntimeCELCostBudget)
	}
	for _, err := range errs {
		messages = append(messages, err.Error())
	}
	return strings.Join(messages, "; ")
}

func manifest(kind, spec string) string {
	return "apiVersion: " + v1alpha1.Version.String() + "\nkind: " + kind + "\nmetadata: {name: one}\nspec: {" + spec + "}\n"
}

const (
	group = "CephFilesystemSubVolumeGroup"
	long  = "012345678901234567890123456789012345678901234567890123456789012345678901234567890123456789012345678901234567890"
)

func deviceSet(fields, templates string) string {
	return "storage: {storageClassDeviceSets: [{name: set1, count: 3, volumeClaimTemplates: [" + templates + "], " + fields + "}]}"
}

func claim(metadata, spec string) string {
	return "{metadata: {" + metadata + "}, spec: {volumeMode: Block, resources: {requests: {storage: 1Gi}}, " + spec + "}}"
}

// wrong lists invalid specs by kind, each with a part of the API server's error.
var wrong = map[string][][2]string{
	"CephCluster": {
		{"mon: {count: 2}", "spec.mon.count: want 1, 3 or 5"},
		{"notifications: [{name: a}]", "a target needs either mail or webhook"},
		{"notifications: [{name: a, webhook: {format: ntfy}}]", "a webhook needs a Secret"},
		{"notifications: [{name: a, mail: {server: 'a:25', from: a@b, to: [c@d], username: a}}]", "a username needs a Secret"},
		{"mon: {count: three}", "spec.mon.count: Invalid value"},
		{"mon: {number: 3}", `unknown field "spec.mon.number"`},
		{"storage: {deviceFilter: '^sd[b'}", "spec.storage.deviceFilter: want a regular expression"},
		{"storage: {nodes: [{name: n1, devicePathFilter: '*'}]}", "spec.storage.nodes.devicePathFilter: want a regular expression"},
		{"storage: {devices: [{name: /dev/disk/by-label/x}]}", "devices.name: want a path below"},
		{"placement: {prepareosd: {}}", "spec.placement: Holdfast runs no other kinds of pods"},
		{"labels: {all: {holdfast.io/kind: x}}", "the operator finds its pods by"},
		{"annotations: {mon: {holdfast.io/cluster-id: x}}", "is reserved for the operator"},
		{"mon: {volumeClaimTemplate: {spec: {volumeMode: Block}}}", "a monitor needs a file system"},
		{"mon: {volumeClaimTemplate: {spec: {}}}, network: {provider: host}", "cannot follow a claim"},
		{"mgr: {modules: [{name: rook, enabled: true}]}", "spec.mgr.modules: the module rook only works"},
		{"ui: {url: 'http://example.org/'}", "spec.ui.url: want https://"},
		{"mgr: {modules: [{name: dashboard, enabled: true}]}", "spec.mgr.modules: Ceph's dashboard is not supported"},
		{"mgr: {modules: [{name: balancer, settings: {balancerMode: upmap}}]}", "spec.mgr.modules.settings: Ceph's balancer stays off"},
		{"network: {addressRanges: {public: [10.1.0.0/24]}}", "spec.network.addressRanges: pods have only one address"},
		{"network: {provider: host, addressRanges: {cluster: [eth1]}}", "spec.network.addressRanges.cluster: want CIDRs"},
		{"network: {provider: host, addressRanges: {public: [10.0.0.1]}}", "spec.network.addressRanges.public: want CIDRs"},
		{"monitoring: {enabled: true}", "spec.monitoring.enabled: the operator creates no ServiceMonitors"},
		{"network: {ipFamily: IPv5}", "spec.network.ipFamily: want IPv4 or IPv6"},
		{"storage: {fullRatio: 0.99}", "spec.storage.fullRatio: want a ratio"},
		{"mgr: {count: 3}", "spec.mgr.count: want 1 or 2"},
		{"dataDirHostPath: stores", "spec.dataDirHostPath: want an absolute path"},
		{"dataDirHostPath: /" + long + long, "spec.dataDirHostPath: Too long"},
		{"cephVersion: {image: [a, b]}", "spec.cephVersion.image: Invalid value"},
		{"logCollector: {enabled: true, periodicity: daily}", "spec.logCollector.enabled: there are no log files"},
		{"external: {enable: true}", "spec.external.enable: an external Ceph cluster needs no CephCluster"},
		{"cleanupPolicy: {confirmation: yes-really-destroy-data}", "spec.cleanupPolicy.confirmation: disks are not erased"},
		{"network: {provider: multus, selectors: {public: a/b}}", "spec.network.provider: want host"},
		{"network: {provider: host}, mon: {allowMultiplePerNode: true}", "spec.mon.allowMultiplePerNode: with spec.network.provider host"},
		{"disruptionManagement: {managePodBudgets: false}", "spec.disruptionManagement.managePodBudgets: cannot be false"},
		{"disruptionManagement: {osdMaintenanceTimeout: -1}", "spec.disruptionManagement.osdMaintenanceTimeout"},
		{"disruptionManagement: {osdOutAfter: 59s}", "spec.disruptionManagement.osdOutAfter: want at least 1m"},
		{"disruptionManagement: {taintOutOfServiceAfter: 59s}", "spec.disruptionManagement.taintOutOfServiceAfter: want at least 1m"},
		{"disruptionManagement: {taintOutOfServiceAfter: soon}", "spec.disruptionManagement.taintOutOfServiceAfter: want at least 1m"},
		{"healthCheck: {daemonHealth: {mon: {timeout: soon}}}", "spec.healthCheck.daemonHealth.mon.timeout"},
		{"skipUpgradeChecks: true", "spec.skipUpgradeChecks: the checks cannot be skipped"},
		{"continueUpgradeAfterChecksEvenIfNotHealthy: true", "spec.continueUpgradeAfterChecksEvenIfNotHealthy: the checks cannot be skipped"},
		{"storage: {useAllNodes: false}", "spec.storage.useAllNodes: false selects no node"},
		{"storage: {useAllNodes: true, nodes: [{name: n1}]}", "spec.storage.useAllNodes: cannot be true if spec.storage.nodes"},
		{"storage: {devices: [{name: /dev/disk/by-id/wwn-1, config: {osdsPerDevice: '2'}}]}",
			"devices.config: only deviceClass"},
		{"storage: {nodes: [{devices: [{name: /dev/disk/by-id/wwn-1}]}]}", "spec.storage.nodes[0].name: Required"},
		{"storage: {nodes: [{name: n1, match: 'count=2'}]}", "spec.storage.nodes.match: want size="},
		{"storage: {nodes: [{name: n1, config: {deviceClass: ssd, osdsPerDevice: '2'}}]}", "spec.storage.nodes.config: only deviceClass"},
		{"storage: {storageClassDeviceSets: [{name: set1, count: 3}]}", "volumeClaimTemplates: Required"},
		{deviceSet("", "{spec: {resources: {requests: {storage: 1Gi}}}}"), "an OSD needs a raw device"},
		{deviceSet("", "{spec: {volumeMode: Block}}"), "set the size"},
		{deviceSet("", claim("name: data", "accessModes: [ReadWriteMany]")), "want ReadWriteOnce"},
		{deviceSet("", claim("name: data", "dataSource: {name: a}")), "dataSource: a new daemon"},
		{deviceSet("", claim("name: data", "dataSourceRef: {name: a}")), "dataSourceRef: a new daemon"},
		{deviceSet("", claim("name: data", "volumeName: a")), "the template is for several claims"},
		{deviceSet("", claim("annotations: {crushInitialWeight: '1'}", "")), "plans set the weights"},
		{deviceSet("", claim("name: data", "")+", "+claim("name: wal", "")), "want one template named data"},
		{deviceSet("encrypted: true", claim("name: data", "")+", "+claim("name: metadata", "")), "cannot have a metadata claim"},
		{deviceSet("config: {a: b}", claim("", "")), "a device set has no such settings"},
		{"storage: {config: {osdsPerDevice: '2'}}", "spec.storage.config.osdsPerDevice: Holdfast creates exactly one OSD"},
		{"storage: {config: {walSizeMB: '1024'}}", "spec.storage.config.walSizeMB"},
		{"storage: {config: {encryptedDevice: 'yes'}}", "spec.storage.config.encryptedDevice: want 'true' or 'false'"},
		{"storage: {match: 'size=4TB.., name=sdb'}", "spec.storage.match: names of devices such as sdb change"},
		{"storage: {match: 'count=3'}", "spec.storage.match: count= is only for plans"},
		{"policy: {failures: 7}", "policy.failures: a pool can survive 1 to 4"},
		{"policy: {bytes: much}", "policy.bytes: want a size such as 30TB"},
		{"policy: {profile: fast}", "policy.profile: want rbd, cephfs, search or backup"},
	},
	"CephBlockPool": {
		{"replicated: {size: 0}", "replicated.size: want 1 to 10"},
		{"replicated: {size: 1}", "replicated.size: with 1 copy a disk failure loses data"},
		{"replicated: {size: 1, requireSafeReplicaSize: true}", "requireSafeReplicaSize: false"},
		{"replicated: {}", "spec.replicated.size: Required"},
		{"replicated: {size: 3, targetSizeRatio: 0.5}", "replicated.targetSizeRatio: give the expected amount of data"},
		{"replicated: {size: 4, replicasPerFailureDomain: 2}", "replicated.replicasPerFailureDomain: needs a failureDomain"},
		{"failureDomain: zone, replicated: {size: 3, replicasPerFailureDomain: 2}", "replicated.replicasPerFailureDomain: size must be"},
		{"parameters: {pg_num_min: many}", "parameters.pg_num_min, pg_num_max: want a number"},
		{"parameters: {target_size_ratio: '20'}", "parameters.target_size_ratio: want a share"},
		{"replicated: {size: 4, subFailureDomain: host}", "replicated.subFailureDomain: needs a replicasPerFailureDomain"},
		{"replicated: {size: 3, hybridStorage: {primaryDeviceClass: ssd}}", "replicated.hybridStorage: all copies are on disks of one class"},
		{"replicated: {size: 3}, erasureCoded: {dataChunks: 2, codingChunks: 1}", "erasureCoded: cannot be combined with replicated"},
		{"erasureCoded: {dataChunks: 1, codingChunks: 1}", "erasureCoded.dataChunks: want 2 to 16"},
		{"erasureCoded: {dataChunks: 2, codingChunks: 0}", "erasureCoded.codingChunks: want 1 to 4"},
		{"erasureCoded: {dataChunks: 2, codingChunks: 1, algorithm: isa}", "erasureCoded.algorithm: Holdfast always uses Ceph's default"},
		{"failureDomain: 'my rack'", "failureDomain: want osd, host, rack"},
		{"deviceClass: 'a/b'", "deviceClass: want hdd, ssd, nvme"},
		{"parameters: {pg_num: '32'}", "parameters.pg_num, pg_autoscale_mode and other PG settings"},
		{"parameters: {pg_autoscale_mode: 'on'}", "parameters.pg_num, pg_autoscale_mode and other PG settings"},
		{"parameters: {min_size: '1'}", "parameters.size, min_size: set replicated.size"},
		{"parameters: {crush_rule: mine}", "parameters.crush_rule: set failureDomain"},
		{"parameters: {hashpspool: 'true'}", "parameters: can set compression_mode"},
		{"parameters: {compression_mode: always}", "parameters.compression_mode: want none, passive"},
		{"parameters: {compression_min_blob_size: 64K}", "parameters.compression_min_blob_size"},
		{"parameters: {compression_required_ratio: '2'}", "parameters.compression_required_ratio"},
		{"parameters: {compression_algorithm: rar}", "parameters.compression_algorithm"},
		{"policy: {profile: cephfs}", "spec.policy.profile: cephfs is for"},
		{"compressionMode: aggressive", "compressionMode: set parameters.compression_mode"},
		{"quotas: {maxSize: big}", "quotas.maxSize: want a size such as 10Gi"},
		{"quotas: {maxObjects: -1}", "quotas.maxObjects: want 0"},
		{"quotas: {maxBytes: 1000}", "quotas.maxBytes: set quotas.maxSize"},
		{"mirroring: {enabled: true, mode: image}", "mirroring.enabled: mirroring pools to another"},
		{"enableCrushUpdates: true", "enableCrushUpdates: changes of failureDomain"},
		{"enableRBDStats: true", "enableRBDStats: per-image metrics are not supported"},
		{"crushRoot: mine", "crushRoot: pools always use the CRUSH root named default"},
		{"replicated: {size: 3}, policy: {failures: 2}", "policy.failures: replicated.size or erasureCoded already determines"},
		{"failureDomain: host, policy: {failure_domain: osd}", "policy.failure_domain: cannot be combined with failureDomain"},
		{"deviceClass: ssd, policy: {device_class: hdd}", "policy.device_class: cannot be combined with deviceClass"},
		{"policy: {pg_bytes: 5 lumps}", "policy.pg_bytes: want a size"},
		{"policy: {osd_memory: lots}", "policy.osd_memory: want a size"},
		{"policy: {pgs_per_osd: 0}", "policy.pgs_per_osd: want 1 to 1000"},
	},
	"CephFilesystem": {
		{"metadataServer: {activeCount: 0}", "spec.metadataServer.activeCount: want 1 to 16"},
		{"metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}", "spec.metadataPool.erasureCoded: a metadata pool must be replicated"},
		{"dataPools: [{erasureCoded: {dataChunks: 2, codingChunks: 1}}]", "spec.dataPools[0].erasureCoded: the first data pool"},
		{"dataPools: [{policy: {profile: backup}}]", "policy.profile: is always cephfs"},
		{"dataPools: [{name: a}, {name: a}]", "spec.dataPools: two pools have the same name"},
		{"dataPools: [{name: metadata}]", "name: the name metadata is reserved"},
		{"dataPools: [{name: 'a b'}]", "name: want letters"},
		{"dataPools: [{name: a, parameters: {pg_num: '8'}}]", "spec.dataPools[0].parameters"},
		{"mirroring: {enabled: true}", "spec.mirroring.enabled: mirroring file systems to another"},
		{"preserveFilesystemOnDelete: false", "spec.preserveFilesystemOnDelete: the file system is always preserved"},
		{"preservePoolsOnDelete: false", "spec.preservePoolsOnDelete: the pools are always preserved"},
	},
	group: {
		{"name: csi", "spec.filesystemName: Required"},
		{"filesystemName: 'a/b'", "spec.filesystemName: want the name of a CephFilesystem"},
		{"filesystemName: fs, name: '../etc'", "spec.name: want letters"},
		{"filesystemName: fs, clusterID: 'my cluster'", "spec.clusterID: want 1 to 40"},
		{"filesystemName: fs, quota: some", "spec.quota: want a size"},
		{"filesystemName: fs, pinning: {export: 0, distributed: 1}", "spec.pinning: want one of"},
		{"filesystemName: fs, pinning: {distributed: 2}", "spec.pinning.distributed: want 1"},
		{"filesystemName: fs, pinning: {random: 1.5}", "spec.pinning.random: want a probability"},
	},
	"CephClient": {
		{"secretName: a", "spec.caps: Required"},
		{"caps: {osd: 'allow rw pool=a'}", "spec.caps.mon: is missing"},
		{"caps: {mon: 'allow r', rgw: 'allow *'}", "spec.caps: want capabilities for mon, osd, mgr or mds"},
		{"caps: {mon: 'allow r', osd: ''}", "spec.caps: a capability is empty"},
		{"caps: {mon: 'allow r'}, secretName: My_Secret", "spec.secretName: want the name of a Secret"},
	},
	"CephObjectStore": {
		{"gateway: {port: 70000}", "spec.gateway.port: want 1 to 65535"},
		{"gateway: {port: 443}", "spec.gateway.port: must differ from spec.gateway.securePort"},
		{"gateway: {instances: 0}", "spec.gateway.instances: want 1 to 100"},
		{"metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}", "spec.metadataPool.erasureCoded: a metadata pool must be replicated"},
		{"zone: {name: east}", "spec.zone: multisite object stores are not supported"},
		{"sharedPools: {metadataPoolName: a}", "spec.sharedPools: each object store has its own"},
		{"preservePoolsOnDelete: false", "spec.preservePoolsOnDelete: the pools are always preserved"},
	},
	"CephObjectStoreUser": {
		{"displayName: Ann", "spec.store: Required"},
		{"store: objects, capabilities: {everything: '*'}", "spec.capabilities: want users, buckets"},
		{"store: objects, capabilities: {buckets: all}", "spec.capabilities: want '*', read, write"},
		{"store: objects, quotas: {maxSize: much}", "spec.quotas.maxSize: want a size"},
		{"store: objects, clusterNamespace: rook-ceph", "spec.clusterNamespace: a user must be in the namespace of its store"},
	},
}

func TestWrongManifestsAreRefusedByTheFieldsName(t *testing.T) {
	all := servers(t)
	for kind, cases := range wrong {
		for _, c := range cases {
			if message := all[kind].refuses(t, parse(t, manifest(kind, c[0])), nil); !strings.Contains(message, c[1]) {
				t.Errorf("%s {%s}: want %q, got %q", kind, c[0], c[1], message)
			}
		}
	}
	for _, name := range []string{"admin", "hf-agent", "bootstrap-osd"} {
		object := strings.Replace(manifest("CephClient", "caps: {mon: 'allow r'}"), "name: one", "name: "+name, 1)
		if message := all["CephClient"].refuses(t, parse(t, object), nil); !strings.Contains(message, "metadata.name: ") {
			t.Errorf("a user %s: %q", name, message)
		}
	}
}

func TestRightManifestsAreTaken(t *testing.T) {
	all := servers(t)
	t.Run("a new object is in progress", func(t *testing.T) { testNewObjectsAreInProgress(t, all) })
	for kind, specs := range map[string][]string{
		"CephCluster": {
			"", "mon: {count: 1}, storage: {useAllNodes: true, match: 'size=100GB..,model=*name*'}, policy: {failures: 2, pg_bytes: 50GB}",
			"storage: {deviceFilter: '^sd[b-d]$', devicePathFilter: by-id/nvme-.*, devices: [{name: sdb}, {name: /dev/disk/by-path/pci-1}]}",
			"placement: {all: {tolerations: [{key: a, operator: Exists}]}}, priorityClassNames: {osd: high}, labels: {all: {a: b}}",
			"storage: {config: {deviceClass: a}, nodes: [{name: n1, config: {deviceClass: b}, devices: [{name: sdb, config: {deviceClass: c}}]}]}",
			"network: {provider: host, addressRanges: {public: [10.1.0.0/24], cluster: [10.2.0.0/24]}, connections: {requireMsgr2: true}}",
			"mgr: {modules: [{name: stats, enabled: true}, {name: rook}]}, toolbox: {enabled: true}, dashboard: {enabled: true, ssl: true}",
			"notifications: [{name: a, secretName: a, webhook: {format: ntfy}}, {name: b, mail: {server: 'a:25', from: a@b, to: [c@d]}}]",
			// the fields of Rook's example that change nothing
			"cephVersion: {allowUnsupported: false}, waitTimeoutForHealthyOSDInMinutes: 10, upgradeOSDRequiresHealthyPGs: false",
			"mgr: {allowMultiplePerNode: false}, crashCollector: {disable: false}, network: {connections: {requireMsgr2: false}}",
			"monitoring: {enabled: false, metricsDisabled: false, exporter: {}}, csi: {readAffinity: {enabled: true}, cephfs: {}}",
			"storage: {allowDeviceClassUpdate: false, allowOsdCrushWeightUpdate: false, scheduleAlways: false, onlyApplyOSDPlacement: false}",
			"network: {provider: host}, storage: {useAllNodes: true, useAllDevices: true}",
			"storage: {useAllNodes: false, devices: [{name: /dev/disk/by-id/wwn-0x5000}], nodes: [{name: n1, match: 'size=4TB..'}, {name: " +
				"n2, useAllDevices: true}, {name: n3, devices: [{name: /dev/disk/by-id/ata-1}]}]}",
			"dashboard: {enabled: false}, external: {enable: false}, cleanupPolicy: {confirmation: '', sanitizeDisks: {method: quick}}, network: " +
				"{provider: ''}, storage: {config: {osdsPerDevice: '1', encryptedDevice: 'true'}}",
			"removeOSDsIfOutAndSafeToRemove: true, disruptionManagement: {osdOutAfter: 30m, taintOutOfServiceAfter: 1h30m, managePodBudgets: " +
				"true, osdMaintenanceTimeout: 60, pgHealthCheckTimeout: 0}, healthCheck: {daemonHealth: {mon: {timeout: 600s, interval: 45s}, osd: " +
				"{disabled: false}}, livenessProbe: {mon: {disabled: false}}}",
		},
		"CephBlockPool": {
			"", "failureDomain: host, replicated: {size: 3, requireSafeReplicaSize: true}", "replicated: {size: 1, requireSafeReplicaSize: false}",
			"erasureCoded: {dataChunks: 2, codingChunks: 1}, deviceClass: hdd",
			"parameters: {compression_mode: aggressive}, quotas: {maxSize: 10Gi, maxObjects: 1000}",
			"mirroring: {enabled: false}, policy: {profile: backup, bytes: 1.5TB, failures: 2, failure_domain: rack}",
		},
		"CephFilesystem": {
			"", "metadataPool: {replicated: {size: 3}}, dataPools: [{name: replicated, replicated: {size: 3}}, {name: ec, erasureCoded: " +
				"{dataChunks: 2, codingChunks: 1}}], preserveFilesystemOnDelete: true",
			"metadataServer: {priorityClassName: high, resources: {limits: {memory: 4Gi}}, placement: {tolerations: []}, labels: {a: b}}",
			"metadataServer: {activeCount: 2, activeStandby: true}, dataPools: [{}, {}]",
		},
		group: {"filesystemName: myfs", "filesystemName: myfs, name: csi, quota: 10Gi, dataPoolName: data0, pinning: {distributed: 1}",
			"filesystemName: myfs, pinning: {random: 0.1}"},
		"CephClient": {"caps: {mon: profile rbd, osd: 'profile rbd pool=a'}, secretName: my-secret"},
		"CephObjectStore": {
			"", "gateway: {port: 80, instances: 2, sslCertificateRef: ''}, metadataPool: {failureDomain: host, replicated: {size: 3}}, dataPool: " +
				"{erasureCoded: {dataChunks: 2, codingChunks: 1}}, preservePoolsOnDelete: true",
			"gateway: {port: 0, securePort: 8443, sslCertificateRef: s3-tls}, zone: {name: ''}",
		},
		"CephObjectStoreUser": {
			"store: objects", "store: objects, displayName: Ann, quotas: {maxBuckets: 10, maxSize: 10G, maxObjects: 100}, capabilities: {user: " +
				"'*', bucket: 'read, write'}",
			"store: objects, keys: [{accessKeyRef: {name: mine, key: id}, secretKeyRef: {name: mine, key: secret}}]",
		},
	} {
		for _, spec := range specs {
			if message := all[kind].refuses(t, parse(t, manifest(kind, spec)), nil); message != "" {
				t.Errorf("%s {%s}: %s", kind, spec, message)
			}
		}
	}
}

func TestWrongChangesAreRefused(t *testing.T) {
	all := servers(t)
	for _, c := range []struct{ kind, was, becomes, says string }{
		{"CephCluster", "", "dataDirHostPath: /elsewhere", "spec.dataDirHostPath: cannot be changed"},
		{"CephCluster", "", "network: {provider: host}", "spec.network.provider: cannot be changed"},
		{"CephCluster", "mon: {count: 3}", "mon: {count: 5}", ""},
		{"CephBlockPool", "replicated: {size: 3}", "erasureCoded: {dataChunks: 2, codingChunks: 1}",
			"spec.erasureCoded: a pool cannot change between"},
		{"CephBlockPool", "erasureCoded: {dataChunks: 2, codingChunks: 1}", "erasureCoded: {dataChunks: 4, codingChunks: 2}",
			"spec.erasureCoded: cannot be changed"},
		{"CephBlockPool", "replicated: {size: 3}", "replicated: {size: 2}", ""},
		{"CephFilesystem", "dataPools: [{name: a}]", "dataPools: []", "spec.dataPools: cannot be emptied"},
		{"CephFilesystem", "dataPools: [{name: a}]", "dataPools: [{name: a}, {name: b}]", ""},
		{"CephObjectStoreUser", "store: a", "store: b", "spec.store: cannot be changed"},
		{group, "filesystemName: a", "filesystemName: b", "spec.filesystemName: cannot be changed"},
		{group, "filesystemName: a", "filesystemName: a, name: other", "spec.name: cannot be changed"},
		{group, "filesystemName: a, clusterID: a", "filesystemName: a, clusterID: b", "spec.clusterID: cannot be changed"},
	} {
		message := all[c.kind].refuses(t, parse(t, manifest(c.kind, c.becomes)), parse(t, manifest(c.kind, c.was)))
		if c.says == "" && message != "" || !strings.Contains(message, c.says) {
			t.Errorf("%s {%s} -> {%s}: want %q, got %q", c.kind, c.was, c.becomes, c.says, message)
		}
	}
}

// TestExamplesAreTaken validates the manifests in deploy and in the manual with the API server's code.
func TestExamplesAreTaken(t *testing.T) {
	all, seen := servers(t), 0
	for _, file := range []string{
		"deploy/cluster.yaml", "deploy/filesystem.yaml", "deploy/objectstore.yaml", "docs/tutorials/ceph-on-kubernetes.md",
		"docs/guides/object-storage.md", "docs/guides/backups-kubernetes.md", "docs/guides/mirroring.md",
	} {
		text, err := os.ReadFile("../../../../" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range regexp.MustCompile("(?m)^(```.*|---)$").Split(string(text), -1) {
			if !regexp.MustCompile("(?m)^apiVersion: (holdfast|objectbucket)[.]io/v1alpha1$").MatchString(part) {
				continue
			}
			object := parse(t, part)
			kind, _ := object["kind"].(string)
			if message := all[kind].refuses(t, object, nil); message != "" {
				t.Errorf("%s: %s: %s", file, kind, message)
			}
			seen++
		}
	}
	if seen < len(all) {
		t.Errorf("%d examples, and %d kinds", seen, len(all))
	}
}
