package volumes

import (
	"maps"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/tests/harness/services"
)

const zone = "topology.kubernetes.io/zone"

func in(name string) *csi.Topology { return &csi.Topology{Segments: map[string]string{zone: name}} }

// A volume is created in the pool of the zone in which its pod will run. The free space reported for a zone is the free space of that
// zone's pool.
func TestAPoolIsChosenByTopology(t *testing.T) {
	b := newBed(t)
	const far = "rbd-far"
	b.Tool(t, "ceph", "osd", "pool", "create", far, "4")
	t.Cleanup(func() {
		b.Tool(t, "ceph", "config", "set", "mon", "mon_allow_pool_delete", "true")
		b.Tool(t, "ceph", "osd", "pool", "delete", far, far, "--yes-i-really-really-mean-it")
		b.Tool(t, "ceph", "config", "rm", "mon", "mon_allow_pool_delete")
	})
	b.Tool(t, "ceph", "osd", "pool", "application", "enable", far, "rbd")
	b.Tool(t, "ceph", "osd", "pool", "set", far, "size", "2") // two copies instead of three, so this pool has more free space
	parameters := maps.Clone(b.Parameters(t, "rbd"))
	delete(parameters, "pool")
	parameters["topologyConstrainedPools"] = `[{"poolName":"rbd","domainSegments":[{"domainLabel":"zone","value":"near"}]},
		{"poolName":"` + far + `","domainSegments":[{"domainLabel":"zone","value":"far"}]}]`
	admin := map[string]string{"userID": "admin", "userKey": strings.TrimSpace(b.Tool(t, "ceph", "auth", "get-key", "client.admin"))}
	controller := services.Start(t, b.Cluster, services.Options{Services: "controller", Drivers: "rbd"}).Controller("rbd")

	free := map[string]int64{}
	for _, name := range []string{"near", "far", "elsewhere"} {
		until(t, nil, func() bool {
			response, err := controller.GetCapacity(t.Context(), &csi.GetCapacityRequest{Parameters: parameters, AccessibleTopology: in(name)})
			if err != nil {
				t.Fatal(err)
			}
			free[name] = response.GetAvailableCapacity()
			return free[name] > 0 || name == "elsewhere" // a new pool shows no space until the manager has reported it
		})
	}
	if free["elsewhere"] != 0 || free["near"] == 0 || free["far"] < free["near"]*5/4 {
		t.Errorf("free space by zone: %v", free)
	}

	request := &csi.CreateVolumeRequest{
		Name: "by-topology", Parameters: parameters, Secrets: admin, CapacityRange: &csi.CapacityRange{RequiredBytes: 1 << 20},
		VolumeCapabilities: []*csi.VolumeCapability{{
			AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{}},
			AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER},
		}},
		AccessibilityRequirements: &csi.TopologyRequirement{
			Requisite: []*csi.Topology{in("far"), in("near")}, Preferred: []*csi.Topology{in("far"), in("near")},
		},
	}
	created, err := controller.CreateVolume(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	v := created.GetVolume()
	if where := v.GetAccessibleTopology(); len(where) != 1 || !maps.Equal(where[0].GetSegments(), in("far").GetSegments()) {
		t.Errorf("it can be used in %v", where)
	}
	if images := b.Tool(t, "rbd", "ls", far); !strings.Contains(images, v.GetVolumeContext()["image"]) {
		t.Errorf("pool %s has the images %q, not %s", far, images, v.GetVolumeContext()["image"])
	}
	if _, err := controller.DeleteVolume(t.Context(), &csi.DeleteVolumeRequest{VolumeId: v.GetVolumeId(), Secrets: admin}); err != nil {
		t.Error(err)
	}
}
