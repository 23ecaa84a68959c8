package operator

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

func TestEachNodeGetsItsOwnSelection(t *testing.T) {
	spec := v1alpha1.StorageSpec{
		Match: "size=1TB..", UseAllDevices: true, Devices: []v1alpha1.StorageDevice{{Name: "/dev/disk/by-id/a"}},
	}
	approved := []string{"n1/serial.x/y", "n2/z"}
	if got, want := diskSelectionOf(spec, "n1", approved), (diskSelection{
		Selection: pods.Selection{Matches: []string{"size=1TB.."}, Disks: []string{"/dev/disk/by-id/a", "serial.x/y"}}, rest: true,
	}); !equal(got, want) {
		t.Errorf("without nodes: %+v", got)
	}
	spec.Nodes = []v1alpha1.StorageNode{
		{Name: "n1"}, {Name: "n2", Match: "rotational=false"}, {Name: "n3", Devices: []v1alpha1.StorageDevice{{Name: "/dev/disk/by-id/b"}}},
		{Name: "n4", UseAllDevices: new(false)},
	}
	for node, want := range map[string]diskSelection{
		"n1": {Selection: pods.Selection{Matches: []string{"size=1TB.."}, Disks: []string{"/dev/disk/by-id/a", "serial.x/y"}}, rest: true},
		"n2": {Selection: pods.Selection{Matches: []string{"rotational=false"}}},
		"n3": {Selection: pods.Selection{Disks: []string{"/dev/disk/by-id/b"}}},
		"n4": {}, "n5": {},
	} {
		if got := diskSelectionOf(spec, node, approved); !equal(got, want) {
			t.Errorf("%s: %+v, want %+v", node, got, want)
		}
	}
}

func equal(a, b diskSelection) bool { return a.rest == b.rest && cmp.Equal(a.Selection, b.Selection) }

// blank returns disks that are given as NODE/ID or NODE/ID=NAME.
func blank(text string) (list []observe.BlankDisk) {
	for word := range strings.FieldsSeq(text) {
		node, rest, _ := strings.Cut(word, "/")
		id, name, _ := strings.Cut(rest, "=")
		list = append(list, observe.BlankDisk{Node: node, ID: storage.DiskID(id), Name: name})
	}
	return list
}

func approvedOSDs(cluster *v1alpha1.CephCluster, disks []observe.BlankDisk) (approved []string, waits string, err error) {
	var status v1alpha1.CephClusterStatus
	waits, err = approveDisks(cluster, &status, disks)
	return status.DisksApproved, waits, err
}

// approve approves the disks that wait, as a user would.
func approve(t *testing.T, cluster *v1alpha1.CephCluster, disks []observe.BlankDisk) {
	t.Helper()
	_, waits, _ := approvedOSDs(cluster, disks)
	_, token, _ := strings.Cut(waits, v1alpha1.Approve+"=")
	cluster.Annotations = map[string]string{v1alpha1.Approve: token}
	var err error
	if cluster.Status.DisksApproved, _, err = approvedOSDs(cluster, disks); err != nil {
		t.Fatal(err)
	}
}

func TestNoFurtherDiskIsTakenWhenKernelNamesChangePlaces(t *testing.T) {
	for _, spec := range []string{
		"deviceFilter: ^sdb$", "devicePathFilter: ^/dev/sdb", "devices: [{name: sdb}]", "devices: [{name: /dev/sdb}]",
	} {
		cluster := clusterWith(t, bed(t), "storage: {"+spec+"}")
		taken := func() []string {
			return diskSelectionOf(cluster.Spec.Storage, "n1", cluster.Status.DisksApproved).Disks
		}
		if len(taken()) > 0 {
			t.Errorf("%s: taken without an approval: %v", spec, taken())
		}
		approve(t, cluster, blank("n1/first=sdb n1/second=sdc"))
		var waits string
		var err error
		cluster.Status.DisksApproved, waits, err = approvedOSDs(cluster, blank("n1/second=sdb")) // after a boot
		if err != nil || !cmp.Equal(taken(), []string{"first"}) || !strings.HasPrefix(waits, "1 blank disk is waiting") {
			t.Errorf("%s: taken are %v; %q, %v", spec, taken(), waits, err)
		}
	}
}

func TestAMatchingDiskWithoutIdentityWaitsForApproval(t *testing.T) {
	cluster, disks := clusterWith(t, bed(t), "storage: {match: size=1GB..}"), blank("n1/port.scsi1=sdb n1/port.small=sdc")
	disks[0].Matches = true
	approve(t, cluster, disks)
	if taken := diskSelectionOf(cluster.Spec.Storage, "n1", cluster.Status.DisksApproved).Disks; !cmp.Equal(taken, []string{"port.scsi1"}) {
		t.Errorf("taken are %v", taken)
	}
}

func TestOneApprovalIsForTheDisksThatWaitedThen(t *testing.T) {
	cluster := &v1alpha1.CephCluster{}
	cluster.Name, cluster.Namespace = "ceph", "storage"
	if _, waits, err := approvedOSDs(cluster, blank("n1/a n1/b")); waits != "" || err != nil {
		t.Errorf("disks that nobody wants: %q, %v", waits, err)
	}
	cluster.Spec.Storage.UseAllDevices = true
	approved, waits, err := approvedOSDs(cluster, blank("n1/b n1/a "))
	_, token, _ := strings.Cut(waits, v1alpha1.Approve+"=")
	if len(approved) > 0 || token == "" || err != nil || !strings.HasPrefix(waits, "2 blank disks are waiting for your approval") {
		t.Fatalf("%q, %q, %v", approved, waits, err)
	}
	cluster.Annotations = map[string]string{v1alpha1.Approve: token}
	if approved, waits, err = approvedOSDs(cluster, blank("n1/a n1/b n2/c")); len(approved) > 0 ||
		!strings.HasPrefix(waits, "3 blank disks are waiting") || err != nil {
		t.Errorf("a disk has come since: %q, %q, %v", approved, waits, err)
	}
	if approved, waits, err = approvedOSDs(cluster, blank("n1/a n1/b")); len(approved) != 2 || waits != "" || err != nil {
		t.Errorf("approved: %q, %q, %v", approved, waits, err)
	}
	cluster.Status.DisksApproved = approved
	cluster.Spec.Storage.UseAllDevices = false
	if approved, _, err = approvedOSDs(cluster, blank("")); len(approved) > 0 || err != nil {
		t.Errorf("an approval outlives what it was for: %q, %v", approved, err)
	}
	cluster.Spec.Storage.UseAllDevices = true
	if approved, waits, err = approvedOSDs(cluster, blank("n1/b n2/c")); len(approved) != 2 ||
		!strings.HasPrefix(waits, "1 blank disk is waiting") || err != nil {
		t.Errorf("later: %q, %q, %v", approved, waits, err)
	}
}

func TestTheSettingsOfTheDBDeviceAreChecked(t *testing.T) {
	for config, want := range map[v1alpha1.StorageConfig]string{
		{MetadataDevice: "S4EWNX0R", DatabaseSizeMB: "2048"}:  "",
		{MetadataDevice: "/dev/vg/db"}:                        "",
		{MetadataDevice: "nvme0n1"}:                           "",
		{MetadataDevice: "/dev/sdb"}:                          "",
		{MetadataDevice: "S4EWNX0R", DatabaseSizeMB: "60G"}:   "must be a number",
		{MetadataDevice: "S4EWNX0R", EncryptedDevice: "true"}: "encryption",
	} {
		_, _, err := dbDeviceOf(v1alpha1.StorageSpec{RefusedOfStorage: v1alpha1.RefusedOfStorage{Config: &config}}, "n1")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", config, err)
		}
	}
}

func TestIgnoredKeysOfTheStorageConfigAreReported(t *testing.T) {
	for config, want := range map[string]string{
		`{"deviceClass": "ssd", "encryptedDevice": "", "osdsPerDevice": "1"}`:   "",
		`{"deviceClass": "ssd", "encrypteddevice": "true", "crushRoot": "own"}`: "ignored keys: crushRoot, encrypteddevice.",
	} {
		var cluster v1alpha1.CephCluster
		if err := json.Unmarshal([]byte(`{"spec": {"storage": {"config": `+config+`}}}`), &cluster); err != nil {
			t.Fatal(err)
		}
		spec := cluster.DeepCopy().Spec.Storage
		got := strings.Join(ignoredKeyWarnings(spec), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" || spec.Config.DeviceClass != "ssd" || spec.Encrypted() {
			t.Errorf("%s: %q, %+v", config, got, spec.Config)
		}
	}
}
