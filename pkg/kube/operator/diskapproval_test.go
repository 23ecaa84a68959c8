package operator

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

type approvalBed struct {
	*testing.T

	cluster v1alpha1.CephCluster
}

func newApprovalBed(t *testing.T, spec string) *approvalBed {
	t.Helper()
	b := &approvalBed{T: t}
	noError(t, yaml.UnmarshalStrict([]byte(spec), &b.cluster.Spec.Storage))
	return b
}

// report returns the request for approval that follows from an agent's report.
func (b *approvalBed) report(disks ...observe.BlankDisk) string {
	waits, err := approveDisks(&b.cluster, &b.cluster.Status, disks)
	noError(b.T, err)
	return waits
}

func (b *approvalBed) approve(request string) {
	_, token, _ := strings.Cut(request, v1alpha1.Approve+"=")
	b.cluster.Annotations = map[string]string{v1alpha1.Approve: token}
}

// expect checks the selectors, disks and DB device that the agent gets.
func (b *approvalBed) expect(want string) {
	b.Helper()
	s, err := agentSelection(&b.cluster, decide.Node{Name: "n1"}, false)
	if got := fmt.Sprintf("%v %v db=%s", s.Matches, s.Disks, s.DB); err != nil || got != want {
		b.Errorf("the agent gets %s, %v; want %s", got, err, want)
	}
}

func TestAPartitionByItsKernelNameWaitsForApproval(t *testing.T) {
	b := newApprovalBed(t, "devices: [{name: /dev/sda3}]")
	partition := observe.BlankDisk{Node: "n1", ID: "partuuid.1", Name: "sda3"}
	b.approve(b.report(partition))
	b.expect("[] [sda3] db=")
	b.report(partition)
	if b.report(observe.BlankDisk{Node: "n1", ID: "partuuid.2", Name: "sda3"}) == "" {
		t.Error("another partition with that name needs no approval")
	}
	b.expect("[] [partuuid.1 sda3] db=")
}

func TestADBDeviceByItsKernelNameWaitsForApproval(t *testing.T) {
	b := newApprovalBed(t, "{match: size=4TB.., useAllDevices: true, config: {metadataDevice: /dev/sdb}}")
	before := []observe.BlankDisk{{Node: "n1", ID: "ssd", Name: "sdb"}, {Node: "n1", ID: "hdd", Name: "sdc"}}
	swapped := []observe.BlankDisk{{Node: "n1", ID: "ssd", Name: "sdc"}, {Node: "n1", ID: "hdd", Name: "sdb"}}
	b.approve(b.report(before...))
	if b.report(swapped...) == "" {
		t.Error("the token also approves the disks with swapped uses")
	}
	b.expect("[] [] db=")
	if waits := b.report(before...) + b.report(before...); waits != "" {
		t.Errorf("after the approval: %s", waits)
	}
	b.report(swapped...)
	b.expect("[size=4TB..] [hdd] db=ssd")

	added := observe.BlankDisk{Node: "n1", ID: "new", Name: "sdb"}
	b.approve(b.report(added))
	b.report(added)
	b.expect("[size=4TB..] [hdd new] db=ssd")

	b.cluster.Spec.Storage.Config.MetadataDevice = "nvme0n1p2"
	b.expect("[] [nvme0n1p2] db=")
	left := markAwaitingApproval(&b.cluster, observe.AgentReports{Unselected: before, Left: []v1alpha1.DiskLeft{{Node: "n1", Disk: "sdc"}}})
	if !strings.Contains(left[0].Why, "nvme0n1p2, which is missing or not blank") {
		t.Error(left)
	}
}

// The agent reports a matching disk for approval while a volume of its node matches no disk.
func TestADiskThatMayBeAVolumeIsApprovedForOneMatch(t *testing.T) {
	b := newApprovalBed(t, "match: size=100GB..")
	doubtful := observe.BlankDisk{Node: "n1", ID: "wwn.600224", Name: "sdc", Matches: true}
	b.approve(b.report(doubtful))
	b.expect("[size=100GB..] [] db=")
	if request := b.report(doubtful); request != "" {
		t.Errorf("after the approval: %s", request)
	}
	b.expect("[size=100GB..] [wwn.600224] db=")
	b.cluster.Spec.Storage.Match = "size=4TB.."
	b.expect("[size=4TB..] [] db=")
}
