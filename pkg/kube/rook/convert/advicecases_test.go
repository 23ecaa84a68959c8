package convert

import (
	"fmt"
	"strings"
)

// Each case has a refused input, and the same after following the advice. The second is "" if the advice is to remove the refused field.
type adviceCases = [][2]string

// changed returns the case in which the advice replaces a part of the input.
func changed(input, part, replacement string) [2]string {
	return [2]string{input, strings.Replace(input, part, replacement, 1)}
}

const blockClaim = "{spec: {volumeMode: Block, resources: {requests: {storage: 9Gi}}}}"

func adviceOnInputs() adviceCases {
	const (
		values   = "---\ntoolbox: {enabled: true}\n"
		flux     = "---\n{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a}, spec: %s}\n"
		settings = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {%s}}\n"
	)
	cluster, pool := clusterWith(""), resource("CephBlockPool", "replicated: {size: 3}")
	override := func(text string) string { return fmt.Sprintf(settings, "rook-config-override", "config: '"+text+"'") }
	from := fluxWith("valuesFrom: [{kind: ConfigMap, name: a}]")
	fromKey := fluxWith("valuesFrom: [{kind: ConfigMap, name: a, valuesKey: k, targetPath: clusterName}]")
	return adviceCases{
		{cluster + "---\nname: something else", cluster},
		{cluster + resource("CephRBDMirror", ""), ""},
		{cluster + cluster, cluster},
		{pool + pool, ""},
		{fluxWith("") + strings.Replace(fluxWith(""), "spec:", "metadata: {name: b}, spec:", 1), fluxWith("")},
		{fmt.Sprintf(flux, "{chartRef: {name: rook-ceph-cluster}}") + fmt.Sprintf(flux, "{values: {toolbox: {}}}"),
			fluxWith("values: {toolbox: {}}")},
		{cluster + "---\n{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization, patches: [{}]}", cluster},
		{pool + "---\n{apiVersion: helm.cattle.io/v1, kind: HelmChart, spec: {chart: rook-ceph-cluster}}", pool + values},
		{values + fmt.Sprintf(flux, "{chartRef: {name: ceph}, values: {cephFileSystems: []}}"), values + "---\ncephFileSystems: []"},
		{fluxWith("postRenderers: [{kustomize: {}}]"), fluxWith("values: {toolbox: {}}")},
		changed(fluxWith("value: {toolbox: {}}"), "value:", "values:"),
		{from, from + fmt.Sprintf(settings, "a", "values.yaml: 'toolbox: {}'")},
		{from + values + values, from + values},
		{fluxWith("valuesFrom: [{kind: ConfigMap, name: a, optional: true}]"), ""},
		{fromKey, fromKey + fmt.Sprintf(settings, "a", "k: b")},
		{argoHelm("fileParameters: [{name: configOverride, path: a}]"), argoHelm("valuesObject: {configOverride: 'a = b'}")},
		{"{rook-ceph-cluster: {enabled: false, toolbox: {}}}", ""},
		{"{rook-ceph-cluster: {toolbox: {}}, second: {cephClusterSpec: {}}}", "{rook-ceph-cluster: {toolbox: {}}}"},
		changed("{monitoring: {}, cluster: {cephClusterSpec: {mon: {count: 3}}}}", "cluster:", "rook-ceph-cluster:"),
		changed("{cephClusterSpec: {}, storage: {deviceFilter: a}}", "}, storage: {deviceFilter: a}", "storage: {deviceFilter: a}}"),
		{"{toolbox: {}, cephObjectRealms: [{name: a}]}", ""},
		changed(strings.Replace(cluster, "spec: {}", "spec: {}, mon: {count: 3}", 1), "}, mon: {count: 3}", "mon: {count: 3}}"),
		{strings.Replace(cluster, "name: one", "name: one, namespace: a", 1) + strings.Replace(pool, "name: one", "name: one, namespace: b",
			1), pool},
		{pool + override("a = b"), pool + override("a = b") + cluster},
		{cluster + override("a = b") + override("a = c"), cluster + override("a = b")},
	}
}

func adviceOnClusters() adviceCases {
	const (
		network = "cephConfig: {global: {public_network: 10.0.0.0/8}}"
		target  = "{name: a, mail: {server: 'a:25', from: a@b, to: [c@d]}}"
	)
	return adviceCases{
		{clusterWith("dashboard: {colour: red}"), ""},
		changed(clusterWith("storge: {useAllNodes: true}"), "storge", "storage"),
		{clusterWith("notifications: [{name: a}]"), clusterWith("notifications: [" + target + "]")},
		{clusterWith("notifications: [" + target + ", " + target + "]"), ""},
		changed(clusterWith("policy: {failures: 7}"), "7", "2"),
		{clusterWith(network), ""},
		{clusterWith(network), clusterWith(network + ", network: {provider: host}")},
		{clusterWith("cephConfig: {global: {ms_client_mode: secure}}"), clusterWith("network: {connections: {encryption: {enabled: true}}}")},
		{clusterWith("disruptionManagement: {osdOutAfter: 5m}, cephConfig: {mon: {mon_osd_down_out_interval: 60}}"), ""},
		{clusterWith("cephConfigFromSecret: {global: {a: {name: b, key: c}}}"), clusterWith("cephConfig: {global: {a: d}}")},
		{clusterWith("placement: {all: " + affinity("a") + "}, storage: {onlyApplyOSDPlacement: true}"),
			clusterWith("placement: {mon: " + affinity("a") + ", mgr: " + affinity("a") + "}")},
		{clusterWith("placement: {all: " + manyTerms + ", osd: " + manyTerms + "}"), clusterWith("placement: {osd: " + manyTerms + "}")},
		{clusterWith("external: {enable: true}") + classWith(""), classWith("")},
		{clusterWith("storage: {volumeClaimTemplates: [" + blockClaim + "]}"), deviceSetWith("", "")},
		{clusterWith("storage: {nodes: [{name: a, volumeClaimTemplates: [" + blockClaim + "]}]}"), deviceSetWith("", "")},
		changed(strings.Replace(deviceSetWith("", ""), "volumeMode: Block, ", "", 1), "{spec: {", "{spec: {volumeMode: Block, "),
		{strings.Replace(deviceSetWith("", ""), "{storage: 9Gi}", "{}", 1), deviceSetWith("", "")},
		{strings.Replace(deviceSetWith("", ""), "Block,", "Block, volumeName: a,", 1),
			strings.Replace(deviceSetWith("", ""), "Block,", "Block, selector: {matchLabels: {a: b}},", 1)},
		changed(clusterWith("mon: {volumeClaimTemplate: {spec: {volumeMode: Block}}}"), "volumeMode: Block", "storageClassName: a"),
		changed(clusterWith("network: {addressRanges: {public: [10.0.0.0/8]}}"), "network: {", "network: {provider: host, "),
		{resource("CephObjectStoreUser", "store: s, opMask: []"), ""},
		changed(resource("CephObjectStoreUser", "store: s, quotas: {maxObjects: 0}"), ": 0", ": 1"),
		changed(resource("CephClient", "caps: {osd: allow r}"), "caps: {", "caps: {mon: allow r, "),
	}
}

var manyTerms = "{nodeAffinity: {" + requiredKey + ": {nodeSelectorTerms: [" +
	strings.Repeat("{matchExpressions: [{key: a, operator: Exists}]},", 11) + "]}}}"

func adviceOnDisks() adviceCases {
	const (
		db  = "devices: [{name: sdb, config: {metadataDevice: /dev/disk/by-id/x}}, {name: sdc"
		two = "devices: [{name: sdb}, {name: sdc}], "
	)
	nvme := resource("CephBlockPool", "deviceClass: nvme")
	onNode := clusterWith("storage: {nodes: [{name: a, deviceFilter: sdb, config: {crushRoot: cold}}]}")
	return adviceCases{
		{disksWith("devicePathFilter: '^/dev/disk/by-id/a.*part4'"), disksWith("devices: [{name: /dev/disk/by-id/a-part4}]")},
		{disksWith("devicePathFilter: '^/dev/mapper/vg-'"), disksWith("devices: [{name: /dev/vg/lv}]")},
		changed(disksWith("devices: [{name: dm-0}]"), "dm-0", "/dev/vg/lv"),
		{disksWith("config: {osdsPerDevice: '2'}"), ""},
		{disksWith("config: {crushRoot: cold}"), ""},
		{onNode, ""},
		changed(onNode, "crushRoot", "deviceClass"),
		{disksWith("devices: [{name: sdb, config: {crushRoot: cold, initialWeight: '0', primaryAffinity: '0'}}]"), ""},
		{disksWith("devices: [{name: sdb, config: {encryptedDevice: 'true'}}, {name: sdc}]"),
			disksWith(two + "config: {encryptedDevice: 'true'}")},
		changed(disksWith(db+", config: {metadataDevice: /dev/disk/by-id/y}}]"), "by-id/y", "by-id/x"),
		changed(disksWith(two+"config: {metadataDevice: sda4}"), "sda4", "sda"),
		{disksWith(two + "config: {metadataDevice: sda, encryptedDevice: 'true'}"), ""},
		changed(disksWith(db+"}]")+resource("CephBlockPool", "failureDomain: osd"), "Domain: osd", "Domain: host"),
		changed(disksWith("deviceFilter: sd")+nvme, "Filter: sd", "Filter: sd, config: {deviceClass: nvme}"),
		changed(disksWith("deviceFilter: sd")+nvme, "Class: nvme", "Class: ssd"),
	}
}

func adviceOnPools() adviceCases {
	const code = "erasureCoded: {dataChunks: 2, codingChunks: 1}"
	pool := func(spec string) string { return resource("CephBlockPool", spec) }
	ofStore := namedPool("one.rgw.buckets.data", code)
	return adviceCases{
		{pool("parameters: {compression_mode: none, hashpspool: 'true'}"), ""},
		{pool("parameters: {size: '2'}"), pool("replicated: {size: 2}")},
		{pool("parameters: {crush_rule: a}"), pool("failureDomain: rack, deviceClass: ssd")},
		changed(pool("failureDomain: Room, replicated: {size: 3}"), "Room", "room"),
		changed(pool("replicated: {size: 2}, parameters: {min_size: '2'}"), "size: 2", "size: 3"),
		{pool("replicated: {size: 2}, parameters: {min_size: '2'}"), ""},
		changed(pool("replicated: {size: 1, requireSafeReplicaSize: true}"), "true", "false"),
		changed(pool("replicated: {size: 3}, "+code), "replicated: {size: 3}, ", ""),
		changed(pool("replicated: {size: 4, replicasPerFailureDomain: 2}"), "spec: {", "spec: {failureDomain: room, "),
		changed(pool("failureDomain: room, replicated: {size: 3, replicasPerFailureDomain: 2}"), "size: 3", "size: 4"),
		{pool("replicated: {size: 3, hybridStorage: {primaryDeviceClass: ssd}}"), pool("replicated: {size: 3}, deviceClass: ssd")},
		{ofStore, ofStore + resource("CephObjectStore", "")},
		changed(resource("CephFilesystem", "metadataPool: {"+code+"}"), code, "replicated: {size: 3}"),
		changed(resource("CephFilesystem", "dataPools: [{"+code+"}]"), "[{", "[{replicated: {size: 3}}, {"),
		changed(resource("CephFilesystem", "dataPools: [{name: metadata}]"), "name: metadata", "name: data"),
		changed(resource("CephObjectStore", "metadataPool: {"+code+"}"), code, "replicated: {size: 3}"),
	}
}

func adviceOnClasses() adviceCases {
	const id = "0123456789abcdef0123456789abcdef"
	home := strings.Replace(clusterWith(""), "name: one", "name: one, namespace: rook-ceph", 1)
	cephfs := func(parameters string) string {
		return strings.NewReplacer(".rbd.", ".cephfs.", "pool: one", "fsName: one").Replace(classWith(parameters))
	}
	group := strings.Replace(resource("CephFilesystemSubVolumeGroup", "filesystemName: one"), "spec:",
		"status: {info: {clusterID: "+id+"}}, spec:", 1)
	return adviceCases{
		{classWith("baseIops: '100'"), ""},
		{classWith("BaseReadBytesPerSecond: '100'"), ""},
		{classWith("encypted: 'true'"), classWith("encrypted: 'true'")},
		changed(classWith("dataPool: '{{ .Values.pool }}'"), "{{ .Values.pool }}", "a"),
		{cephfs("clusterID: " + id), cephfs("clusterID: "+id) + group},
		{home + classWith("clusterID: other"), ""},
		{cephfs("encrypted: 'true'"), ""},
		{strings.Replace(classWith("a: ''"), "pool: one, ", "", 1), classWith("")},
		changed(strings.Replace(classWith(""), "parameters:",
			"allowedTopologies: [{matchLabelExpressions: [{key: topology.rook-ceph.rbd.csi.ceph.com/zone}]}], parameters:", 1),
			"rook-ceph.rbd.csi.ceph.com/zone", "kubernetes.io/zone"),
	}
}
