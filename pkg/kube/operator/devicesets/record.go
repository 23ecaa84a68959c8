package devicesets

import (
	"cmp"
	"context"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// recordPrefix and an OSD's ID are the key of its Record in the monitors' store.
const recordPrefix = "holdfast/osd-claim/"

// Record describes an OSD on a claim for the operator's observation of Ceph. It outlives a deleted claim.
type Record struct {
	UUID  string `json:"uuid"`
	Set   string `json:"set"`
	Claim string `json:"claim"`
	// Node is where the OSD's pod runs or last ran, and Host is its CRUSH host. Node is "" until the claim is formatted.
	Node string `json:"node,omitempty"`
	Host string `json:"host,omitempty"`
	// Topology has the node labels that give a portable OSD its CRUSH location.
	Topology map[string]string `json:"topology,omitempty"`

	Unknown document.Unknown `json:"-"`
}

// ParseRecords returns the records of existing OSDs among the monitors' keys, by ID. Ceph gives the ID of a purged OSD to the next one.
func ParseRecords(stored map[string]string, osds []commands.OSD) map[int]Record {
	records := map[int]Record{}
	for _, o := range osds {
		var r Record
		if unknown, err := document.Decode([]byte(stored[recordPrefix+strconv.Itoa(o.ID)]), &r); err == nil && r.UUID == o.UUID {
			r.Unknown = unknown
			records[o.ID] = r
		}
	}
	return records
}

func (p *pass) updateRecord(ctx context.Context, o *OSD) error {
	r := Record{UUID: o.UUID, Set: o.Set, Claim: o.Claim(), Host: o.annotation(annotationHost), Topology: o.topology()}
	r.Unknown = o.record.Unknown
	switch {
	case o.IsNew():
	case o.isPortable():
		r.Node = cmp.Or(RunningNode(p.podsOf(o)), o.record.Node)
	default:
		r.Node = r.Host
	}
	if equality.Semantic.DeepEqual(r, o.record) {
		return nil
	}
	text, err := document.Encode(r, r.Unknown)
	if err == nil {
		err = commands.ConfigKeySet(ctx, p.Ceph, recordPrefix+strconv.Itoa(o.entry.ID), string(text))
	}
	o.record = r
	return err
}

// RunningNode returns the node on which one of a daemon's pods runs, or "". A pod that waits for its volume does not count.
func RunningNode(list []corev1.Pod) string {
	for _, pod := range list {
		if pod.DeletionTimestamp.IsZero() && pod.Status.Phase == corev1.PodRunning {
			return pod.Spec.NodeName
		}
	}
	return ""
}
