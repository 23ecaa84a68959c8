package convert

import (
	"strings"
	"testing"
)

func namedPool(name, spec string) string {
	return strings.Replace(resource("CephBlockPool", spec), "name: one", "name: "+name, 1)
}

func deviceSetWith(storage, fields string) string {
	return clusterWith("storage: {storageClassDeviceSets: [{name: a, count: 1, volumeClaimTemplates: [{spec: {volumeMode: Block, " +
		"resources: {requests: {storage: 9Gi}}}}], " + fields + "}], " + storage + "}")
}

func spreadBy(selector string) string {
	return deviceSetWith("", "placement: {topologySpreadConstraints: [{maxSkew: 1, topologyKey: rack, whenUnsatisfiable: DoNotSchedule, "+
		"labelSelector: {"+selector+"}}]}")
}

func TestNothingDiffersFromRookWithoutALine(t *testing.T) {
	const disks = "storage: {useAllNodes: true, useAllDevices: true}"
	store := resource("CephObjectStore", "gateway: {port: 8080}")
	for name, c := range map[string]struct{ input, output, note string }{
		"a device cannot turn encryption off": {disksWith("config: {encryptedDevice: 'true'}, devices: [{name: a, config: {encryptedDevice: " +
			"'false'}}]"), "config:{encryptedDevice:true}", "Rook encrypts this disk"},
		"portable OSDs as hosts": {deviceSetWith("", "portable: true") + resource("CephBlockPool", "replicated: {size: 3}"), "portable:true",
			"copies can share a node"},
		"an NFS server":     {store + resource("CephNFS", "server: {active: 1}"), "kind:CephObjectStore", "create a Share"},
		"NFS with Kerberos": {store + resource("CephNFS", "security: {kerberos: {}}"), "", "a Share has neither Kerberos"},
		"the pool of NFS":   {store + namedPool("nfs", "name: .nfs"), "", "the pool .nfs belongs to Ceph"},
		"a class of NFS": {store + "\n---\n{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: n}, " +
			"provisioner: rook-ceph.nfs.csi.ceph.com}", "", "no CSI driver for NFS"},
		"a Service of NFS": {clusterWith("") + "\n---\n{apiVersion: v1, kind: Service, metadata: {name: nfs}, " +
			"spec: {selector: {app: rook-ceph-nfs}}}", "CephCluster", "create a Share"},
		"a set and config":     {deviceSetWith("config: {encryptedDevice: 'true'}", ""), "name:a", "also encrypts this set"},
		"the label of claims":  {spreadBy("matchExpressions: [{key: ceph.rook.io/pvc, operator: Exists}]"), "key:holdfast.io/device-set", ""},
		"the label of a set":   {spreadBy("matchLabels: {ceph.rook.io/DeviceSet: a}"), "{holdfast.io/device-set:a}", ""},
		"one of Rook's claims": {spreadBy("matchLabels: {ceph.rook.io/pvc: a}"), "name:a", "no Holdfast pod has the label"},
		"preparing pods":       {spreadBy("matchLabels: {app: rook-ceph-osd-prepare}"), "holdfast.io/kind:osd", "selects the running OSDs"},
		"an unknown false":     {resource("CephObjectStore", "auth: {keystone: {a: false}}"), "", "warning: spec.auth: Holdfast has no"},
		"gateways of a cluster on the host network": {clusterWith("network: {provider: host}") + store, "gateway:{hostPort:8080,port:8080}",
			"listen on the nodes"},
		"gateways that leave the host network": {clusterWith("network: {provider: host}") +
			resource("CephObjectStore", "gateway: {port: 80, hostNetwork: false}"), "gateway:{port:80}", ""},
		"a store's data pool": {store + namedPool("one.rgw.buckets.data", "application: rgw, erasureCoded: {dataChunks: 4, codingChunks: 2}"),
			"dataPool:{erasureCoded:{codingChunks:2,dataChunks:4},failureDomain:host}", "becomes the dataPool"},
		"a store's other pools": {store + namedPool("log", "name: one.rgw.log, replicated: {size: 3}"), "[[{apiVersion:holdfast.io/v1alpha1," +
			"kind:CephObjectStore", "layout of the store's metadataPool"},
		"ratios in ceph.conf": {clusterWith("storage: {fullRatio: 0.9}, cephConfig: {global: {mon_osd_full_ratio: '.8', " +
			"mon_osd_nearfull_ratio: '.7'}}"), "storage:{fullRatio:0.9,nearFullRatio:0.7}}", "becomes storage.nearFullRatio"},
		"a module that the image lacks": {clusterWith("mgr: {modules: [{name: diskprediction_local, enabled: true}]}"), emptyCluster,
			"image lacks"},
		"a filter that selects nothing": {disksWith("deviceFilter: ^/dev/sdb"), "deviceFilter:^/dev/sdb", "selects no disk"},
		"a misspelled field":            {clusterWith("dashoard: {enabled: true}"), emptyCluster, "it probably means dashboard"},
		"a misplaced field":             {clusterWith("mon: {modules: [{name: stats}]}"), emptyCluster, "it probably means spec.mgr.modules"},
		"two monitors":                  {clusterWith("mon: {count: 2}, " + disks), "mon:{count:3}", "warning: spec.mon.count"},
		"one monitor that may share its node": {clusterWith("mon: {count: 1, allowMultiplePerNode: true}, network: {provider: host}"),
			"allowMultiplePerNode:true", ""},
		"{} for a list": {"{cephBlockPools: {}, cephFileSystems: {}, cephObjectStores: {}, cephClusterSpec: {storage: {nodes: {}}}}",
			"useAllNodes:true}}}],null]", ""},
		"flags of a pool": {resource("CephBlockPool", "parameters: {nodelete: true, nosizechange: 'true'}"),
			"parameters:{nodelete:true,nosizechange:true}", ""},
		"a pool's expected size": {resource("CephBlockPool", "parameters: {target_size_bytes: 2T}"), "policy:{bytes:2Ti}", "policy.bytes"},
		"a subFailureDomain without effect": {resource("CephBlockPool", "replicated: {size: 3, subFailureDomain: osd}"), "replicated:{size:3}",
			"Rook reads it only"},
		"a PG count": {resource("CephBlockPool", "parameters: {pg_num: 64, pg_num_min: 8}"), "parameters:{pg_num_min:64}",
			"least number of PGs"},
		"a share": {resource("CephBlockPool", "replicated: {size: 3, targetSizeRatio: .5}"), "{target_size_ratio:1}",
			"share of 100%"},
		"a filter for partitions":        {disksWith("deviceFilter: '^(sda4|sdb1)$'"), "devices:[{name:sda4},{name:sdb1}]", "after you approve"},
		"an HTTPRoute without a Gateway": {"{cephClusterSpec: {}, route: {dashboard: {host: {name: a}}}}", "", "no parentRefs"},
		"an Ingress of a store with TLS": {"cephObjectStores: [{name: s, spec: {gateway: {port: 80, securePort: 443}}, " +
			"ingress: {enabled: true, host: {name: a}}}]", "port:{name:https}", "speaks HTTPS"},
		"an Ingress that rewrites paths": {"{cephClusterSpec: {}, ingress: {dashboard: {host: {name: a}, " +
			"annotations: {nginx.ingress.kubernetes.io/rewrite-target: /}}}}", "backend-protocol:HTTPS}", "paths unchanged"},
		"a misplaced option of a pool": {resource("CephBlockPool", "replicated: {size: 2, minSize: 1}"), "replicated:{size:2}",
			"it probably means parameters.min_size"},
		"a pattern as a node's name": {clusterWith("storage: {nodes: [{name: 'n*', deviceFilter: sdb}]}"), "", "selects no disk"},
		"a node's name":              {clusterWith("storage: {nodes: [{name: n1, deviceFilter: sdb}]}"), "name:n1", "also the Node's name"},
		"a claim of any size":        {strings.Replace(deviceSetWith("", ""), "9Gi", "1", 1), "storage:1Gi", "the smallest claim"},
		"a Go name of a field":       {deviceSetWith("", "tuneSlowDeviceClass: true"), "name:a", "Ceph's defaults apply"},
		"a pool's option in a class": {classWith("compression_max_blob_size: 32K"), "", "no effect in a StorageClass"},
		"another driver's parameter": {classWith("fsName: a"), "", "neither Rook's driver nor Holdfast's reads it"},
		"the old name of fstype":     {classWith("fsType: xfs"), "fstype:xfs", "it becomes csi.storage.k8s.io/fstype"},
		"a misspelled value":         {"{toolbox: {}, cephFileSystemsVolumeSnapshotClass: {enabled: true}}", "", "means cephFileSystemVolume"},
		"placement.all and gateways": {clusterWith("placement: {all: "+affinity("a")+"}") + store, "rgw:{nodeAffinity:{}}", "added and empty"},
		"tolerations and gateways": {clusterWith("placement: {all: {tolerations: [{key: a}]}}") + store, "",
			"also applies to metadata servers"},
		"a cluster's gateways": {clusterWith("resources: {rgw: {limits: {memory: 1Gi}}}"), emptyCluster, "set it in spec.gateway"},
		"a class of group snapshots": {store + "---\n{apiVersion: a/v1, kind: VolumeGroupSnapshotClass, driver: rook-ceph.rbd.csi.ceph.com}", "",
			"Holdfast installs its own"},
		"another class of Rook's drivers": {store + "---\n{apiVersion: a/v1, kind: VolumeSnapshotClass, driver: rook-ceph.nfs.csi.ceph.com}", "",
			"it belongs to Rook's drivers"},
		"counters for keys": {clusterWith("security: {cephx: {csi: {keyRotationPolicy: KeyGeneration, keyGeneration: 2}, " +
			"rbdMirrorPeer: {a: b}}}"),
			"security:{cephx:{csi:{keyGeneration:2,keyRotationPolicy:KeyGeneration}}}", "does not mirror"},
	} {
		result, output, notes := convert(t, c.input, Options{})
		if !result.Converted || !strings.Contains(output, c.output) || !strings.Contains(notes, c.note) {
			t.Errorf("%s: want %q and the note %q, got\n%s\n%s", name, c.output, c.note, output, notes)
			continue
		}
		checkAccepted(t, result)
	}
}

func TestRestrictionsAreNeverDropped(t *testing.T) {
	for input, want := range map[string]string{
		resource("CephObjectStoreUser", "store: s, opMask: []"):              "spec.opMask: Holdfast cannot restrict",
		resource("CephObjectStore", "protocols: {s3: {enabled: false}}"):     "spec.protocols: Holdfast cannot restrict",
		resource("CephObjectStoreUser", "store: s, quotas: {maxObjects: 0}"): "spec.quotas.maxObjects: in Rook, 0",
		resource("CephObjectStoreUser", "store: s, quotas: {maxSize: 0Gi}"):  "spec.quotas.maxSize: in Rook, 0",
		resource("CephObjectStoreUser", "store: s, qoutas: {maxSize: 1G}"):   "spec.qoutas: Holdfast has no such field",
		clusterWith("useAllDevices: false"):                                  "spec.useAllDevices: Holdfast has no such field",
		clusterWith("deviceFilter: sdb"):                                     "spec.deviceFilter: Holdfast has no such field",
		clusterWith("network: {connections: {encrption: {enabled: true}}}"):  "spec.network.connections.encrption: Holdfast has no",
		"{cephClusterSpec: {}, storage: {useAllDevices: false}}":             "storage: Rook ignores this value here",
		namedPool("shared", "application: rgw"):                              "this is a pool of an object store",
		disksWith("nearFullRatio: 0.9, fullRatio: 0.8"):                      "spec.storage: want nearFullRatio <= backfillFullRatio",
	} {
		if result, _, notes := convert(t, input, Options{}); result.Converted || !strings.Contains(notes, "refused: "+want) {
			t.Errorf("%s: want the refusal %q, got\n%s", input, want, notes)
		}
	}
}
