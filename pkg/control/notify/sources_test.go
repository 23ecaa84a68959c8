package notify

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/timestamppb"

	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// leader returns its lists in two pages.
type leader struct {
	v1.CoordinatorClient

	nodes []*v1.Node
	plans []*v1.Plan
}

func (l leader) ListNodes(_ context.Context, r *v1.ListNodesRequest, _ ...grpc.CallOption) (*v1.ListNodesResponse, error) {
	if r.GetPageToken() == "" {
		return &v1.ListNodesResponse{Nodes: l.nodes[:1], NextPageToken: "more"}, nil
	}
	return &v1.ListNodesResponse{Nodes: l.nodes[1:]}, nil
}

func (l leader) ListPlans(_ context.Context, r *v1.ListPlansRequest, _ ...grpc.CallOption) (*v1.ListPlansResponse, error) {
	if r.GetPageToken() == "" {
		return &v1.ListPlansResponse{Plans: l.plans[:1], NextPageToken: "more"}, nil
	}
	return &v1.ListPlansResponse{Plans: l.plans[1:]}, nil
}

func TestOnlyRecentReportsOfNodesCount(t *testing.T) {
	now, old := timestamppb.Now(), time.Now().Add(-time.Hour)
	got := readNodes(t.Context(), leader{nodes: []*v1.Node{
		{Name: "dead", Reported: timestamppb.New(old), Inventory: []byte(`{"health": {"checks": []}}`)},
		{Name: "older-version", Reported: now, Inventory: []byte(`{"disks": []}`)},
		{Name: "starting", Reported: now, Inventory: []byte(`{"health": {"checks": [], "partial": true}}`)},
		{Name: "n1", Reported: now, Inventory: []byte(`{"health": {"checks": [{"code": "HF-PLAN-STOPPED", "action": "resume it"},
			{"code": "HF-DISK-FAILING", "severity": "HEALTH_ERR", "message": "disk D1 fails", "action": "replace it"}]}}`)},
	}})
	want := []Source{silentNode("dead", old), {Name: "node starting", Partial: true}, {Name: "node n1", Checks: []health.Check{
		{Code: "HF-DISK-FAILING", Severity: "HEALTH_ERR", Message: "disk D1 fails", Action: "replace it"},
	}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestWithdrawnAndSupersededPlansDoNotCountAsEnded(t *testing.T) {
	now := timestamppb.Now()
	got, err := readPlans(t.Context(), leader{plans: []*v1.Plan{
		{Id: "withdrawn", Phase: "cancelled", Ended: now},
		{Id: "superseded", Phase: "abandoned", Approved: now, Ended: now, SupersededBy: "done"},
		{Id: "done", Phase: "completed", Approved: now, Ended: now},
		{Id: "advice", Phase: "proposed", ProposedBy: fsm.Adviser},
	}}, func(*v1.Plan) string { return "annotate" })
	want := []Plan{
		{ID: "withdrawn", Phase: "cancelled"}, {ID: "superseded", Phase: "abandoned"}, {ID: "done", Phase: "completed", Ended: now.AsTime()},
		{ID: "advice", Phase: "proposed", Advice: true, Approval: "annotate"},
	}
	if diff := cmp.Diff(want, got.Plans); err != nil || diff != "" {
		t.Error(err, diff)
	}
}
