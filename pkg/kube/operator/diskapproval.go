package operator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// diskUse is the use of a blank disk that an approval would allow.
type diskUse int

const (
	noUse diskUse = iota
	useAsOSD
	useForDBs
)

func requestedUse(cluster *v1alpha1.CephCluster, d observe.BlankDisk) diskUse {
	switch name, approved := dbKernelName(cluster.Spec.Storage, d.Node), approvedDB(cluster, d.Node); {
	case approved != "" && string(d.ID) == approved: // the agent's report is older than the approval
		return noUse
	case approved == "" && name != "" && d.Name == name: // after the approval, a boot may give the name to any other disk
		return useForDBs
	case diskSelectionOf(cluster.Spec.Storage, d.Node, nil).wantsApproval(d):
		return useAsOSD
	}
	return noUse
}

// approveDisks records the approved blank disks in status, and returns a message about those that wait for approval. One token approves
// all of them, each for one use.
func approveDisks(
	cluster *v1alpha1.CephCluster, status *v1alpha1.CephClusterStatus, unselected []observe.BlankDisk,
) (waits string, err error) {
	spec := cluster.Spec.Storage
	status.DisksApproved = slices.DeleteFunc(slices.Clone(cluster.Status.DisksApproved), func(one string) bool {
		node, entry, _ := strings.Cut(one, "/")
		_, applies := diskSelectionOf(spec, node, nil).approvedDisk(entry)
		return !applies
	})
	status.MetadataDevicesApproved = slices.DeleteFunc(slices.Clone(cluster.Status.MetadataDevicesApproved),
		func(d v1alpha1.ApprovedDevice) bool {
			return d.Name != strings.TrimPrefix(nodeConfig(spec, d.Node).MetadataDevice, "/dev/")
		})
	var requests, osds []string
	dbs := slices.Clone(status.MetadataDevicesApproved)
	for _, d := range unselected {
		entry := d.Node + "/" + diskSelectionOf(spec, d.Node, nil).approvalOf(string(d.ID))
		if use := requestedUse(cluster, d); use == useForDBs {
			dbs = append(dbs, v1alpha1.ApprovedDevice{Node: d.Node, Name: d.Name, ID: string(d.ID)})
			requests = append(requests, d.Key()+" for DBs")
		} else if use == useAsOSD && !slices.Contains(status.DisksApproved, entry) {
			requests, osds = append(requests, d.Key()), append(osds, entry)
		}
	}
	if len(requests) == 0 {
		return "", nil
	}
	slices.Sort(requests)
	slices.Sort(osds)
	token, err := approval.TokenOf(requests)
	if err != nil {
		return "", err
	}
	if slices.Contains(approval.Tokens(cluster.Annotations), token) {
		status.DisksApproved, status.MetadataDevicesApproved = append(status.DisksApproved, osds...), dbs
		return "", nil
	}
	count := "1 blank disk is waiting"
	if len(requests) > 1 {
		count = fmt.Sprintf("%d blank disks are waiting", len(requests))
	}
	return fmt.Sprintf("%s for your approval, because creating an OSD overwrites the disk (see status.disksLeft): %s",
		count, approval.Command(cluster, token)), nil
}

// markAwaitingApproval updates the reported reason of each disk that the pending approval covers, so that the user sees which disks the
// token would overwrite. An agent cannot report this itself, because it does not know which kernel names the spec selects.
func markAwaitingApproval(cluster *v1alpha1.CephCluster, reports observe.AgentReports) []v1alpha1.DiskLeft {
	list := slices.Clone(reports.Left)
	for _, d := range reports.Unselected {
		i := slices.IndexFunc(list, func(left v1alpha1.DiskLeft) bool { return left.Node == d.Node && left.Disk == d.Name })
		if i < 0 {
			continue
		}
		switch use, noDB := requestedUse(cluster, d), whyNoDB(cluster, d.Node, reports.Unselected); {
		case use == useForDBs:
			list[i].Why = "the disk is blank, and becomes the node's metadataDevice when you approve it"
		case use == useAsOSD && !d.Matches:
			list[i].Why = "the disk is blank, and becomes an OSD when you approve it" + noDB
		case noDB != "":
			list[i].Why = "the disk is blank" + noDB
		}
	}
	return list
}

// whyNoDB returns the end of a sentence about a node whose metadataDevice has no approval, or "".
func whyNoDB(cluster *v1alpha1.CephCluster, node string, unselected []observe.BlankDisk) string {
	switch name := dbKernelName(cluster.Spec.Storage, node); {
	case name == "" || approvedDB(cluster, node) != "":
		return ""
	case slices.ContainsFunc(unselected, func(d observe.BlankDisk) bool { return d.Node == node && d.Name == name }):
		return "; new OSDs wait for the approval of the metadataDevice " + name
	default:
		return "; new OSDs wait for the metadataDevice " + name + ", which is missing or not blank. If it already has this cluster's DBs, " +
			"set metadataDevice to its serial number; if it is in an LVM volume group, name another device"
	}
}
