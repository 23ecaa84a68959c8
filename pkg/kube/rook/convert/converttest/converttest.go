// Package converttest provides outputs of the conversion, for the tests of the code that reads them.
package converttest

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert"
)

// specs are inputs whose values are replaced one at a time.
var specs = map[string][]string{
	"CephCluster": {
		`network: {provider: host, ipFamily: IPv4, addressRanges: {public: [10.1.0.0/24], cluster: [10.2.0.0/24]}}`,
		`network: {provider: host}, cephConfig: {global: {public_network: 10.1.0.0/24, cluster_network: 10.2.0.0/24}}`,
		`disruptionManagement: {osdOutAfter: 5m}, cephConfig: {mon: {mon_osd_down_out_interval: 60}}`,
		`cephConfig: {global: {osd_crush_initial_weight: 1, mon_osd_full_ratio: 0.9,
			mon_osd_backfillfull_ratio: 0.8, mon_osd_nearfull_ratio: 0.7}}`,
		`cephConfig: {global: {ms_cluster_mode: crc}}`, `cephConfig: {osd: {ms_service_mode: crc}}`,
		`cephConfig: {client: {ms_client_mode: crc}}`,
		`storage: {useAllNodes: true, deviceFilter: sdb, config: {metadataDevice: nvme0n1, databaseSizeMB: 2048, deviceClass: hdd}}`,
		`storage: {useAllNodes: false, config: {encryptedDevice: true, metadataDevice: nvme0n1}}`,
		`storage: {config: {metadataDevice: nvme0n1, databaseSizeMB: 2048}, nodes: [{name: n1, config: {databaseSizeMB: 4096}}]}`,
		`storage: {nodes: [{name: n1, config: {deviceClass: ssd}, devices: [{name: /dev/disk/by-id/a, config: {deviceClass: hdd}}]}]}`,
		`mon: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 10Gi}}}}}, storage: {storageClassDeviceSets: [{name: a, count: 1,
			volumeClaimTemplates: [{spec: {volumeMode: Block, resources: {requests: {storage: 9Gi}}}}]}]}`,
	},
	"CephBlockPool": {
		`failureDomain: room, deviceClass: ssd, replicated: {size: 4, replicasPerFailureDomain: 2, subFailureDomain: host}`,
		`failureDomain: host, erasureCoded: {dataChunks: 16, codingChunks: 4}, quotas: {maxSize: 10Gi, maxObjects: 5}`,
		`replicated: {size: 3}, quotas: {maxBytes: 1000}, parameters: {pg_num_min: 8, pg_num_max: 64, target_size_bytes: 2T}`,
	},
}

var (
	value        = regexp.MustCompile(`[ \[][^ \[\]{},:]+[,\]}]`)
	replacements = []string{
		"0", "1", "-1", "3", "100", "99999999999999999999", "1.5", "500m", "1e3", "99999Pi", "Room", "osd", "region", "'a b'", "a=b", "a.b",
		"10.300.0.0/24", "'fd00::/64'", "IPv6", "/dev/sdb", "/dev/disk/by-uuid/a", "''",
	}
)

// Outputs calls check with each object of a kind that the conversion makes of usual and odd inputs. T is the object's type.
func Outputs[T any](t *testing.T, kind string, check func(object *T) error) {
	t.Helper()
	converter, err := convert.New()
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, spec := range variants(specs[kind]) {
		input := "{apiVersion: ceph.rook.io/v1, kind: " + kind + ", metadata: {name: one}, spec: " + spec + "}"
		result, err := converter.Convert([]convert.File{{Name: "in", Data: []byte(input)}}, convert.Options{Namespace: "storage"})
		if err != nil {
			t.Fatal(input, err)
		}
		for _, converted := range result.Objects {
			var object T
			text, err := json.Marshal(converted)
			if err == nil {
				err = json.Unmarshal(text, &object)
			}
			if err == nil {
				err = check(&object)
			}
			if err != nil {
				t.Errorf("%s is converted, but then refused: %v", spec, err)
			}
			checked++
		}
	}
	if checked == 0 {
		t.Errorf("no %s was converted", kind)
	}
}

func variants(specs []string) (all []string) {
	for _, spec := range specs {
		spec = "{" + spec + "}"
		all = append(all, spec)
		for _, at := range value.FindAllStringIndex(spec, -1) {
			for _, other := range replacements {
				all = append(all, spec[:at[0]+1]+other+spec[at[1]-1:])
			}
		}
	}
	return all
}
