package coordinator

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// ReportNode stores the inventory of the calling agent's node.
func (s *Server) ReportNode(ctx context.Context, r *coordinatorv1.ReportNodeRequest) (*coordinatorv1.ReportNodeResponse, error) {
	inventory, err := validateJSON(r.GetInventory(), "the inventory")
	if err != nil {
		return nil, err
	}
	return &coordinatorv1.ReportNodeResponse{}, s.commit(ctx, "", &fsm.ReportNode{
		Node: storage.NodeID(caller(ctx).Name), Boot: r.GetBoot(), Generation: r.GetGeneration(), Inventory: inventory,
	}, nil)
}

// SetSubject stores the observed state of a subject.
func (s *Server) SetSubject(ctx context.Context, r *coordinatorv1.SetSubjectRequest) (*coordinatorv1.SetSubjectResponse, error) {
	if identity := caller(ctx); identity.Role == pki.Agent && !strings.HasSuffix(r.GetSubject(), " on "+identity.Name) {
		return nil, fault.New(fault.Denied, "%s may only report resources of its own node %s: the name must end in \"on %s\", but is %q",
			identity, identity.Name, identity.Name, r.GetSubject())
	}
	state, err := validateJSON(r.GetState(), "the state of "+r.GetSubject())
	if err != nil {
		return nil, err
	}
	var known fsm.Subject
	if err := s.commit(ctx, "", &fsm.SetSubject{Subject: r.GetSubject(), State: state}, &known); err != nil {
		return nil, err
	}
	return &coordinatorv1.SetSubjectResponse{Hash: known.Hash}, nil
}

// validateJSON rejects invalid JSON, which would otherwise stay in the log forever.
func validateJSON(data []byte, what string) (json.RawMessage, error) {
	if !json.Valid(data) {
		return nil, fault.New(fault.Invalid, "%s is not valid JSON", what)
	}
	return data, nil
}

// TakeWork grants a lease on a plan's next step.
func (s *Server) TakeWork(ctx context.Context, r *coordinatorv1.TakeWorkRequest) (*coordinatorv1.Work, error) {
	var w fsm.Work
	if err := s.commit(ctx, "", &fsm.TakeLease{Plan: plan.ID(r.GetPlan()), Holder: caller(ctx).Name, For: r.GetFor().AsDuration()},
		&w); err != nil {
		return nil, err
	}
	p, err := json.Marshal(w.Plan)
	if err != nil {
		return nil, fmt.Errorf("encode plan: %w", err)
	}
	records, err := json.Marshal(w.Records)
	if err != nil {
		return nil, fmt.Errorf("encode records: %w", err)
	}
	return &coordinatorv1.Work{Lease: leaseMessage(&w.Lease), Plan: p, Records: records}, nil
}

// ReportStep records the progress of a step.
func (s *Server) ReportStep(ctx context.Context, r *coordinatorv1.ReportStepRequest) (*coordinatorv1.Orders, error) {
	var record executor.Record
	if err := json.Unmarshal(r.GetRecord(), &record); err != nil {
		return nil, fault.New(fault.Invalid, "read the journal record of a plan step: %w", err)
	}
	var o fsm.Orders
	if err := s.commit(ctx, "", &fsm.ReportStep{
		Plan: plan.ID(r.GetPlan()), Holder: caller(ctx).Name, Term: r.GetTerm(), Record: record, For: r.GetFor().AsDuration(),
	}, &o); err != nil {
		return nil, err
	}
	return &coordinatorv1.Orders{Lease: leaseMessage(o.Lease), Phase: string(o.Phase), Rest: o.Rest}, nil
}

func leaseMessage(l *fsm.Lease) *coordinatorv1.Lease {
	if l == nil {
		return nil
	}
	return &coordinatorv1.Lease{Holder: l.Holder, Term: l.Term, Until: timestamppb.New(l.Until)}
}
