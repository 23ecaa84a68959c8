package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

// GetStatus returns this member's view of the cluster. Agents may only see the plans of their own nodes, so the response to an agent omits
// the health checks about plans.
func (s *Server) GetStatus(ctx context.Context, _ *coordinatorv1.GetStatusRequest) (*coordinatorv1.Status, error) {
	members, err := s.members.Members()
	if err != nil {
		return nil, err
	}
	m := &coordinatorv1.Status{
		Name: s.members.Name(), Term: s.members.Term(), CommitIndex: s.members.CommitIndex(),
		CertificateExpires: timestamppb.New(s.certs.Expires()), ClusterVersion: coordinatorapi.VersionMessage(s.versionState()),
	}
	checks := s.ownChecks()
	if caller(ctx).Role != pki.Agent {
		checks = append(checks, s.planChecks()...)
	}
	for _, c := range checks {
		m.Checks = append(m.Checks, &coordinatorv1.Check{Code: string(c.Code), Message: c.Message})
	}
	if s.planner != nil {
		m.Balancer = s.planner.Balancer()
	}
	if last := s.members.LastContact(); !last.IsZero() {
		m.LastContact = timestamppb.New(last)
	}
	if l := s.members.Leader(); l.Name != "" {
		m.Leader = &coordinatorv1.Member{Name: l.Name, Address: l.Address}
	}
	for _, each := range members {
		m.Members = append(m.Members, &coordinatorv1.Member{Name: each.Name, Address: each.Address})
	}
	s.log.View(func(state *fsm.State) {
		for _, e := range state.Plans {
			switch {
			case e.Held():
				m.PlansHeld++
			case e.Over():
				m.PlansOver++
			}
		}
	})
	return m, nil
}

// AddMember adds a coordinator to the raft configuration. It refuses a coordinator that is too old for the cluster.
func (s *Server) AddMember(ctx context.Context, r *coordinatorv1.AddMemberRequest) (*coordinatorv1.Status, error) {
	m := raftnode.Member{Name: r.GetMember().GetName(), Address: r.GetMember().GetAddress()}
	return s.statusAfter(ctx, s.addMember(ctx, m))
}

// RemoveMember removes a coordinator from the raft configuration.
func (s *Server) RemoveMember(ctx context.Context, r *coordinatorv1.RemoveMemberRequest) (*coordinatorv1.Status, error) {
	return s.statusAfter(ctx, s.members.Remove(ctx, r.GetName()))
}

// Transfer transfers leadership to another member.
func (s *Server) Transfer(ctx context.Context, r *coordinatorv1.TransferRequest) (*coordinatorv1.Status, error) {
	return s.statusAfter(ctx, s.members.Transfer(ctx, r.GetTo()))
}

func (s *Server) statusAfter(ctx context.Context, err error) (*coordinatorv1.Status, error) {
	if err != nil {
		return nil, err
	}
	return s.GetStatus(ctx, nil)
}

// backupChunkSize is the size of each message of a backup.
const backupChunkSize = 1 << 20

// Backup streams the current state.
func (s *Server) Backup(_ *coordinatorv1.BackupRequest, stream grpc.ServerStreamingServer[coordinatorv1.Chunk]) error {
	var data []byte
	err := s.read(stream.Context(), func(state *fsm.State) (err error) {
		data, err = state.Encode()
		return err
	})
	if err != nil {
		return err
	}
	for part := range slices.Chunk(data, backupChunkSize) {
		if err := stream.Send(&coordinatorv1.Chunk{Data: part}); err != nil {
			return fmt.Errorf("send backup: %w", err)
		}
	}
	return nil
}

// Restore replaces the state by a backup.
func (s *Server) Restore(stream grpc.ClientStreamingServer[coordinatorv1.Chunk, coordinatorv1.Status]) error {
	var data bytes.Buffer
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("receive backup: %w", err)
		}
		data.Write(part.GetData())
		if data.Len() > coordinatorapi.MaxBackupSize {
			return fault.New(fault.Range, "the backup is larger than %d bytes", coordinatorapi.MaxBackupSize)
		}
	}
	if err := s.restore(stream.Context(), data.Bytes()); err != nil {
		return err
	}
	status, err := s.GetStatus(stream.Context(), nil)
	if err != nil {
		return err
	}
	return stream.SendAndClose(status)
}

// SetThrottle limits the load that plans put on the cluster.
func (s *Server) SetThrottle(ctx context.Context, r *coordinatorv1.Throttle) (*coordinatorv1.Throttle, error) {
	if r.GetBytesPerSecond() > math.MaxInt64 {
		return nil, fault.New(fault.Range, "a throttle of %d bytes per second is too large", r.GetBytesPerSecond())
	}
	t := fsm.Throttle{
		Backfills: int(r.GetBackfillsPerOsd()), Bytes: storage.Bytes(r.GetBytesPerSecond()), Latency: r.GetCommitLatency().AsDuration(),
	}
	if err := s.commit(ctx, "", &fsm.SetThrottle{Throttle: t}, &t); err != nil {
		return nil, err
	}
	return throttleMessage(t), nil
}

// GetThrottle returns the current throttle.
func (s *Server) GetThrottle(ctx context.Context, _ *coordinatorv1.GetThrottleRequest) (m *coordinatorv1.Throttle, err error) {
	err = s.read(ctx, func(state *fsm.State) error {
		m = throttleMessage(state.Throttle)
		return nil
	})
	return m, err
}

func throttleMessage(t fsm.Throttle) *coordinatorv1.Throttle {
	m := &coordinatorv1.Throttle{BackfillsPerOsd: uint32(t.Backfills), BytesPerSecond: uint64(t.Bytes)}
	if t.Latency > 0 {
		m.CommitLatency = durationpb.New(t.Latency)
	}
	return m
}

// SetPolicy writes or removes a policy.
func (s *Server) SetPolicy(ctx context.Context, r *coordinatorv1.SetPolicyRequest) (*coordinatorv1.Policy, error) {
	b := &fsm.SetPolicy{Name: r.GetPolicy().GetName()}
	if !r.GetRemove() {
		b.Policy = &fsm.Policy{}
		if spec := r.GetPolicy().GetSpec(); len(spec) > 0 {
			document, err := validateJSON(spec, "policy "+b.Name)
			if err != nil {
				return nil, err
			}
			b.Policy.Spec = document
		}
		for _, kind := range r.GetPolicy().GetApproves() {
			b.Policy.Approves = append(b.Policy.Approves, plan.Kind(kind))
		}
	}
	return r.GetPolicy(), s.commit(ctx, r.GetKey(), b, nil)
}

// ListPolicies lists policies by name.
func (s *Server) ListPolicies(ctx context.Context, r *coordinatorv1.ListPoliciesRequest) (*coordinatorv1.ListPoliciesResponse, error) {
	response := &coordinatorv1.ListPoliciesResponse{}
	return response, s.read(ctx, func(state *fsm.State) error {
		names, next := page(slices.Sorted(maps.Keys(state.Policies)), func(name string) string { return name }, r.GetPageSize(), r.GetPageToken())
		response.NextPageToken = next
		for _, name := range names {
			m := &coordinatorv1.Policy{Name: name, Spec: slices.Clone(state.Policies[name].Spec)}
			for _, kind := range state.Policies[name].Approves {
				m.Approves = append(m.Approves, string(kind))
			}
			response.Policies = append(response.Policies, m)
		}
		return nil
	})
}

// ListHistory lists events, the newest first. A page token counts events from the newest, so new events shift the pages.
func (s *Server) ListHistory(ctx context.Context, r *coordinatorv1.ListHistoryRequest) (*coordinatorv1.ListHistoryResponse, error) {
	skip := 0
	if t := r.GetPageToken(); t != "" {
		n, err := strconv.Atoi(t)
		if err != nil || n < 0 {
			return nil, fault.New(fault.Token, "page token %q was not issued by this service", t)
		}
		skip = n
	}
	response := &coordinatorv1.ListHistoryResponse{}
	return response, s.read(ctx, func(state *fsm.State) error {
		for i := len(state.History) - 1 - skip; i >= 0; i-- {
			if len(response.Events) == pageSize(r.GetPageSize()) {
				response.NextPageToken = strconv.Itoa(skip + len(response.GetEvents()))
				return nil
			}
			e := state.History[i]
			response.Events = append(response.Events, &coordinatorv1.Event{At: timestamppb.New(e.At), Who: e.Who, What: e.What, On: e.On})
		}
		return nil
	})
}

// maxNodePageBytes is the total inventory size at which a page of nodes is full. A gRPC message is limited to 16 MiB, and one inventory to
// 8 MiB.
const maxNodePageBytes = 4 << 20

// ListNodes lists the nodes whose agents have reported, sorted by name. A page token is the last name of the previous page.
func (s *Server) ListNodes(ctx context.Context, r *coordinatorv1.ListNodesRequest) (*coordinatorv1.ListNodesResponse, error) {
	response := &coordinatorv1.ListNodesResponse{}
	return response, s.read(ctx, func(state *fsm.State) error {
		size := 0
		for _, name := range slices.Sorted(maps.Keys(state.Nodes)) {
			if string(name) <= r.GetPageToken() {
				continue
			}
			if n := len(response.Nodes); n == pageSize(r.GetPageSize()) || size >= maxNodePageBytes {
				response.NextPageToken = response.Nodes[n-1].GetName()
				return nil
			}
			n := state.Nodes[name]
			m := &coordinatorv1.Node{
				Name: string(name), Boot: n.Boot, Generation: n.Generation, Reported: timestamppb.New(n.Reported), Maintenance: n.Maintenance,
			}
			if r.GetInventory() {
				m.Inventory = slices.Clone(n.Inventory)
				size += len(m.Inventory)
			}
			response.Nodes = append(response.Nodes, m)
		}
		return nil
	})
}

// SetMaintenance starts or stops the maintenance of a node. A node in maintenance gets no work.
func (s *Server) SetMaintenance(
	ctx context.Context, r *coordinatorv1.SetMaintenanceRequest,
) (*coordinatorv1.SetMaintenanceResponse, error) {
	return &coordinatorv1.SetMaintenanceResponse{}, s.commit(ctx, "", &fsm.Maintain{Node: storage.NodeID(r.GetNode()), Why: r.GetWhy()}, nil)
}
