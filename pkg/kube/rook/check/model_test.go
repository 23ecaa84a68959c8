package check

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

const (
	namespace   = "storage"
	cephVersion = "ceph version 20.2.4 (0) tentacle (stable)"
)

// model is a Rook cluster on three nodes, as kubectl shows it. It fails the test on any command that could change something.
type model struct {
	t *testing.T
	// objects are by resource and name, and responses by Ceph's command. Both are YAML, so that a test can replace a part.
	objects   map[string]map[string]string
	responses map[string]string
	secret    string
	image     string
	failing   []string // commands that contain one of these fail
}

func resource(kind, name, spec, status string) string {
	return fmt.Sprintf("{apiVersion: ceph.rook.io/v1, kind: %s, metadata: {name: %s, namespace: storage, generation: 2}, spec: {%s}, "+
		"status: {phase: Ready, observedGeneration: 2, %s}}", kind, name, spec, status)
}

func (m *model) addDaemon(kind, name, id, labels, pod string) {
	m.add("deployments", "rook-ceph-"+name, fmt.Sprintf("{metadata: {name: rook-ceph-%s, labels: {app: rook-ceph-%s, ceph_daemon_id: '%s', "+
		"rook-version: v1.20.6, %s}}, spec: {template: {metadata: {labels: {app: rook-ceph-%[2]s}}, spec: {%[5]s}}}, status: {readyReplicas: 1}}",
		name, kind, id, labels, pod))
}

func (m *model) add(resource, name, text string) {
	if m.objects[resource] == nil {
		m.objects[resource] = map[string]string{}
	}
	m.objects[resource][name] = text
}

func newModel(t *testing.T) *model {
	m := &model{t: t, objects: map[string]map[string]string{}, secret: "ceph-secret fsid mon-secret", image: cephVersion}
	const copies = "replicated: {size: 3}"
	m.add(clusterResource, "lab", resource("CephCluster", "lab", "mon: {count: 3}, cleanupPolicy: {}, network: {}, security: {cephx: {}}, "+
		"storage: {config: {}, nodes: [{name: n1, devicePathFilter: by-id/ata-}]}", "cephx: {osd: {keyGeneration: 1}, csi: {keyGeneration: 1}}"))
	m.add("cephblockpools.ceph.rook.io", "fast", resource("CephBlockPool", "fast", copies, ""))
	m.add("cephfilesystems.ceph.rook.io", "files", resource("CephFilesystem", "files", "metadataPool: {"+copies+"}, dataPools: [{"+copies+"}]",
		""))
	m.add("cephobjectstores.ceph.rook.io", "s3", resource("CephObjectStore", "s3", "gateway: {port: 80}",
		"cephx: {daemon: {keyGeneration: 1}}"))
	m.add("cephclients.ceph.rook.io", "app", resource("CephClient", "app", "caps: {mon: allow r}", "cephx: {keyGeneration: 1}"))
	m.add("storageclasses", "block", "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: block}, "+
		"provisioner: storage.rbd.csi.ceph.com, parameters: {clusterID: storage, pool: fast}}")
	m.add("networkpolicies", "mds", "{metadata: {name: mds}, spec: {podSelector: {matchLabels: {app: rook-ceph-mds}}, "+
		"egress: [{to: [{podSelector: {matchLabels: {app: dns}}}]}]}}")
	m.add("operators", "holdfast", "{kind: Deployment, metadata: {name: holdfast-operator, namespace: storage}}")
	m.add("rook", "operator", "{metadata: {name: rook-ceph-operator, namespace: storage}, spec: {template: {spec: {serviceAccountName: "+
		"system}}}}")
	m.add("configmaps", endpointsName,
		"{metadata: {name: "+endpointsName+"}, data: {maxMonId: '4', data: 'a=10.0.0.1:6789,b=10.0.0.2:6789,d=10.0.0.3:6789'}}")
	var monitors, osds, devices, hosts []string
	for i, id := range []string{"a", "b", "d"} {
		n, bound := strconv.Itoa(i+1), fmt.Sprintf("nodeSelector: {%s: n%d}, ", hostnameLabel, i+1)
		m.add("nodes", "n"+n, fmt.Sprintf("{metadata: {name: n%s.example.org, labels: {%s: n%[1]s}}, spec: {}, "+
			"status: {conditions: [{type: Ready, status: 'True'}]}}", n, hostnameLabel))
		m.add("services", id, "{metadata: {name: rook-ceph-mon-"+id+"}, spec: {clusterIP: 10.0.0."+n+"}}")
		m.addDaemon("mon", "mon-"+id, id, "", bound+"volumes: [{name: ceph-daemon-data, hostPath: {path: /var/lib/rook/mon-"+id+"/data}}]")
		m.addDaemon("osd", "osd-"+n, n, "encrypted: 'false'",
			bound+"containers: [{name: osd, env: [{name: ROOK_CV_MODE, value: raw}, {name: ROOK_OSD_UUID, value: u"+n+"}]}]")
		monitors = append(monitors, "{name: "+id+", public_addrs: {addrvec: [{type: v2, addr: '10.0.0."+n+":3300'}]}}")
		osds = append(osds, fmt.Sprintf("{osd: %s, uuid: u%[1]s, up: 1, in: 1}", n))
		devices = append(devices, "{id: "+n+", hostname: n"+n+".example.org, osd_objectstore: bluestore, bluestore_bdev_partition_path: "+
			"/dev/sdb, bluefs_dedicated_db: '0', "+
			"bluefs_dedicated_wal: '0'}")
		hosts = append(hosts, fmt.Sprintf("{id: -1%s, name: n%[1]s, type: host, children: [%[1]s]}, {id: %[1]s, type: osd}", n))
	}
	for name, kind := range map[string]string{"a": "mgr", "b": "mgr", "files-a": "mds", "files-b": "mds", "s3": "rgw", "n1": "exporter"} {
		m.addDaemon(kind, kind+"-"+name, name, map[string]string{"mds": "rook_file_system: files"}[kind], "")
	}
	var pools []string
	for name := range strings.FieldsSeq(".mgr fast files-metadata files-data0 s3.rgw.buckets.index by-hand") {
		pools = append(pools, "{pool_name: "+name+", size: 3, min_size: 2, pg_autoscale_mode: 'on'}")
	}
	list := func(items []string) string { return "[" + strings.Join(items, ", ") + "]" }
	m.responses = map[string]string{
		"status": "{health: {checks: {AUTH_INSECURE_KEYS_ALLOWED: {severity: HEALTH_WARN}}}, mgrmap: {available: true, modules: [dashboard]}, " +
			"pgmap: {num_pgs: 9, pgs_by_state: [{state_name: active+clean, count: 8}, {state_name: active+clean+scrubbing, count: 1}]}}",
		"quorum_status": "{quorum_names: [a, b, d], monmap: {stretch_mode: false, mons: " + list(monitors) + "}}",
		"versions":      "{overall: {'" + cephVersion + "': 11}}",
		"mgr dump":      "{available: true, active_name: a, standbys: [{name: b}]}",
		"osd dump":      "{fsid: f, flags_set: [sortbitwise], osds: " + list(osds) + ", pools: " + list(pools) + "}",
		"osd tree":      "{nodes: " + list(append(hosts, "{id: -1, name: default, type: root, children: [-11, -12, -13]}")) + "}",
		"osd metadata":  list(devices),
		"config-key ls": "[]",
		"config dump":   "[]",
		"fs dump": "{standbys: [{name: files-b}], filesystems: [{mdsmap: {fs_name: files, max_mds: 1, " +
			"info: {gid_1: {name: files-a, state: 'up:active'}}}}]}",
	}
	return m
}

// edit replaces the first occurrence of a text in an object, or in Ceph's response if resource is "ceph".
func (m *model) edit(resource, name, old, replacement string) {
	m.t.Helper()
	texts := m.objects[resource]
	if resource == "ceph" {
		texts = m.responses
	}
	if !strings.Contains(texts[name], old) {
		m.t.Fatalf("%s %s lacks %q", resource, name, old)
	}
	texts[name] = strings.Replace(texts[name], old, replacement, 1)
}

func (m *model) Run(_ context.Context, cmd command.Cmd) (command.Result, error) {
	line, text := cmd.String(), ""
	switch args := cmd.Args[1:]; {
	case slices.ContainsFunc(m.failing, func(part string) bool { return strings.Contains(line, part) }):
		return command.Result{}, errors.New("forbidden")
	case args[1] == "secret/"+OwnIdentity, strings.HasSuffix(line, "-- holdfastd takeover --help"):
		return command.Result{}, nil
	case args[0] == "get" && strings.HasPrefix(args[1], "secret/") && strings.Contains(line, "go-template"):
		return command.Result{Stdout: []byte(m.secret)}, nil
	case args[0] == "get" && !strings.HasPrefix(args[1], "secret"):
		text = m.get(args[1], line)
	case args[0] == "exec" && strings.HasSuffix(line, "-- ceph-mon --version"):
		return command.Result{Stdout: []byte(m.image)}, nil
	case args[0] == "exec":
		_, query, _ := strings.Cut(line, "--format=json ")
		text = m.responses[query]
	}
	out, err := yaml.YAMLToJSON([]byte(text))
	if text == "" || err != nil || !json.Valid(out) {
		m.t.Fatalf("the model has no response to %s: %v", line, err)
	}
	return command.Result{Stdout: out}, nil
}

func (m *model) get(resources, line string) string {
	var items []string
	if strings.Contains(line, "holdfast-operator") {
		resources = "operators"
	} else if strings.Contains(line, "operator=rook") {
		resources = "rook"
	}
	for resource := range strings.SplitSeq(resources, ",") {
		items = append(items, slices.Sorted(maps.Values(m.objects[resource]))...)
	}
	for _, resource := range slices.Sorted(maps.Keys(m.objects)) {
		if resources == "customresourcedefinitions" && strings.Contains(resource, ".") {
			items = append(items, "{metadata: {name: "+resource+"}}")
		}
	}
	return "{items: [" + strings.Join(items, ", ") + "]}"
}
