package convert

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
)

// The models below work on these types, and share no code with the conversion.
type (
	modelDevice struct {
		Name     string `json:"name,omitempty"`
		Fullpath string `json:"fullpath,omitempty"`
	}
	modelLevel struct {
		Name             string        `json:"name,omitempty"`
		Devices          []modelDevice `json:"devices,omitzero"`
		DeviceFilter     string        `json:"deviceFilter,omitempty"`
		DevicePathFilter string        `json:"devicePathFilter,omitempty"`
		UseAllDevices    *bool         `json:"useAllDevices,omitempty"`
		Match            string        `json:"match,omitempty"`
		UseAllNodes      *bool         `json:"useAllNodes,omitempty"`
		Nodes            []modelLevel  `json:"nodes,omitzero"`
	}
	modelDisk struct{ name, link string }
)

var modelDisks = []modelDisk{
	{"sda", "/dev/disk/by-id/ata-A"}, {"sdb", "/dev/disk/by-id/ata-B"},
	{"sdc", "/dev/disk/by-path/pci-1"}, {"nvme0n1", "/dev/disk/by-id/nvme-C"},
}

func on(b *bool) bool { return b != nil && *b }

func (d modelDisk) listed(devices []modelDevice) bool {
	return slices.ContainsFunc(devices, func(device modelDevice) bool {
		if device.Fullpath != "" {
			return device.Fullpath == d.link
		}
		return device.Name == d.name || device.Name == "/dev/"+d.name || device.Name == d.link
	})
}

func matches(filter string, texts ...string) bool {
	return filter != "" && slices.ContainsFunc(texts, regexp.MustCompile(filter).MatchString)
}

// rookSelects follows Rook: a node inherits each field separately, and the first field that is set decides.
func rookSelects(s modelLevel, node string, d modelDisk) bool {
	var n modelLevel
	if !on(s.UseAllNodes) {
		i := slices.IndexFunc(s.Nodes, func(n modelLevel) bool { return n.Name == node })
		if i < 0 {
			return false
		}
		n = s.Nodes[i]
	}
	switch {
	case len(n.Devices) > 0:
		return d.listed(n.Devices)
	case len(s.Devices) > 0:
		return d.listed(s.Devices)
	case n.DeviceFilter != "":
		return n.DeviceFilter == "all" || matches(n.DeviceFilter, d.name)
	case s.DeviceFilter != "":
		return s.DeviceFilter == "all" || matches(s.DeviceFilter, d.name)
	case n.DevicePathFilter != "":
		return matches(n.DevicePathFilter, d.link, "/dev/"+d.name)
	case s.DevicePathFilter != "":
		return matches(s.DevicePathFilter, d.link, "/dev/"+d.name)
	case n.UseAllDevices != nil:
		return *n.UseAllDevices
	}
	return on(s.UseAllDevices)
}

// holdfastSelects follows selectorsOf in pkg/kube/operator: a node has all its own fields or all the cluster's, and they add up.
func holdfastSelects(s modelLevel, node string, d modelDisk) bool {
	if len(s.Nodes) > 0 {
		i := slices.IndexFunc(s.Nodes, func(n modelLevel) bool { return n.Name == node })
		if i < 0 {
			return false
		}
		if n := s.Nodes[i]; n.Match+n.DeviceFilter+n.DevicePathFilter != "" || n.Devices != nil || n.UseAllDevices != nil {
			s = n
		}
	}
	return s.Match != "" || on(s.UseAllDevices) || d.listed(s.Devices) || matches(s.DeviceFilter, d.name) ||
		matches(s.DevicePathFilter, d.link, "/dev/"+d.name)
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomLevel(r *rand.Rand) modelLevel {
	return modelLevel{
		Devices: pick(r, nil, nil, nil, []modelDevice{}, []modelDevice{{Name: "sdb"}},
			[]modelDevice{{Name: "sda", Fullpath: "/dev/disk/by-id/nvme-C"}, {Name: "/dev/sdc"}}),
		DeviceFilter:     pick(r, "", "", "", "", "^sd[ab]", "nvme", "all"),
		DevicePathFilter: pick(r, "", "", "", "by-path", "by-id/ata-"),
		UseAllDevices:    pick(r, nil, new(true), new(false)),
		Match:            pick(r, "", "", "", "size=1GB.."),
	}
}

// FuzzTheSameDisksAreSelected compares the selections of random inputs and their outputs, as manifests and as chart values.
func FuzzTheSameDisksAreSelected(f *testing.F) {
	for seed := range uint64(20) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 0))
		for range 25 {
			given := randomLevel(r)
			given.UseAllNodes = pick(r, nil, new(true), new(false), new(false))
			for range r.IntN(4) {
				n := randomLevel(r)
				n.Name = pick(r, "a", "b", "c")
				given.Nodes = append(given.Nodes, n)
			}
			compareSelections(t, given, r.IntN(2) == 0, r.IntN(2) == 0)
		}
	})
}

func compareSelections(t *testing.T, given modelLevel, fromValues, toValues bool) {
	t.Helper()
	storage, err := json.Marshal(given)
	must(t, err)
	input := clusterWith(`storage: ` + string(storage))
	if fromValues {
		input = `{cephBlockPools: [], cephFileSystems: [], cephObjectStores: [], cephClusterSpec: {storage: ` + string(storage) + `}}`
		for _, field := range []**bool{&given.UseAllNodes, &given.UseAllDevices} {
			if *field == nil {
				*field = new(true) // the chart's default
			}
		}
	}
	result, err := converter(t).Convert([]File{{"in", []byte(input)}}, Options{Namespace: "storage", Values: toValues})
	if err != nil || !result.Converted {
		t.Fatalf("%s: %v\n%s", input, err, reportOf(result))
	}
	checkAccepted(t, result)
	text, err := json.Marshal(result)
	must(t, err)
	var output struct {
		Objects [1]struct{ Spec struct{ Storage modelLevel } }
		Values  struct{ CephClusterSpec struct{ Storage *modelLevel } }
	}
	must(t, json.Unmarshal(text, &output))
	got := &output.Objects[0].Spec.Storage
	if toValues {
		if got = output.Values.CephClusterSpec.Storage; got == nil {
			t.Fatalf("%s: without storage, the chart selects disks", input)
		}
	}
	for _, node := range []string{"a", "b", "c", "other"} {
		for _, d := range modelDisks {
			if was, is := rookSelects(given, node, d), holdfastSelects(*got, node, d); was != is {
				t.Fatalf("%s of node %s: Rook selects it: %v, Holdfast: %v\n%s\n%s", d.name, node, was, is, input, text)
			}
		}
	}
}
