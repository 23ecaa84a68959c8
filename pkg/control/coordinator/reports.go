package coordinator

import (
	"bytes"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
)

const (
	maxReportBytes = 1 << 20
	silentAfter    = 3 * coordinatorapi.ReportInterval
	// reportLife is how long the last report of a silent node is stored. The node may have been removed.
	reportLife    = 7 * 24 * time.Hour
	locateTimeout = 2 * coordinatorapi.ReportInterval
)

// reportServer stores the agents' reports in the leader's memory. It does not confirm the leadership with a majority, because that would
// write to the raft log. On a deposed leader the reports merely stop being updated.
type reportServer struct {
	v1.UnimplementedNodeReportsServer

	server *Server

	mu    sync.Mutex
	term  uint64
	nodes map[string]*nodeReport
}

type nodeReport struct {
	report, digest []byte
	at             time.Time
	locate         *pendingLocate
}

type pendingLocate struct {
	order   *v1.LocateOrder
	outcome chan *v1.LocateOutcome
}

// asLeader calls f under the lock. It first drops the reports from an earlier term, because another leader has received newer ones since.
func (r *reportServer) asLeader(f func() error) error {
	term, leads := r.server.log.Leads()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !leads || term != r.term {
		r.term, r.nodes = term, map[string]*nodeReport{}
	}
	if !leads {
		return &raftnode.NotLeader{Leader: r.server.members.Leader()}
	}
	return f()
}

// PutReport stores a node's report. It takes the node's name from the caller's certificate.
func (r *reportServer) PutReport(ctx context.Context, in *v1.PutReportRequest) (*v1.PutReportResponse, error) {
	name, report, response := caller(ctx).Name, in.GetReport(), &v1.PutReportResponse{}
	if size := len(report) + len(in.GetDigest()); size > maxReportBytes {
		return nil, fault.New(fault.Invalid, "the report of node %s has %d bytes, but at most %d are allowed", name, size, maxReportBytes)
	}
	if len(report) > 0 {
		if _, err := validateJSON(report, "the report of node "+name); err != nil {
			return nil, err
		}
	}
	return response, r.asLeader(func() error {
		n := r.nodes[name]
		if len(report) == 0 && (n == nil || !bytes.Equal(n.digest, in.GetDigest())) {
			response.SendReport = true
			return nil
		}
		if n == nil {
			n = &nodeReport{}
			r.nodes[name] = n
		}
		n.at = r.server.now()
		if len(report) > 0 {
			n.report, n.digest = report, in.GetDigest()
		}
		switch {
		case n.locate == nil:
		case n.locate.order.GetId() == in.GetLocated().GetId():
			n.locate.outcome <- in.GetLocated()
			n.locate = nil
		default:
			response.Locate = n.locate.order
		}
		return nil
	})
}

// ListReports returns the reports, sorted by node.
func (r *reportServer) ListReports(context.Context, *v1.ListReportsRequest) (*v1.ListReportsResponse, error) {
	response, now := &v1.ListReportsResponse{}, r.server.now()
	return response, r.asLeader(func() error {
		maps.DeleteFunc(r.nodes, func(_ string, n *nodeReport) bool { return now.Sub(n.at) > reportLife })
		for _, name := range slices.Sorted(maps.Keys(r.nodes)) {
			age := now.Sub(r.nodes[name].at)
			response.Reports = append(response.Reports,
				&v1.NodeReport{Node: name, Report: r.nodes[name].report, Age: durationpb.New(age), Silent: age > silentAfter})
		}
		return nil
	})
}

// LocateDisk orders a node to flash a disk's light. It withdraws the order when it returns, so that no disk starts to flash
// after the user has seen an error.
func (r *reportServer) LocateDisk(ctx context.Context, in *v1.LocateDiskRequest) (*v1.LocateDiskResponse, error) {
	pending := &pendingLocate{&v1.LocateOrder{Id: rand.Text(), Disk: in.GetDisk()}, make(chan *v1.LocateOutcome, 1)}
	silent := fault.New(fault.Precondition,
		"the agent of node %s does not report to the coordinators: check that it is running and up to date", in.GetNode())
	var n *nodeReport
	err := r.asLeader(func() error {
		switch n = r.nodes[in.GetNode()]; {
		case n == nil || r.server.now().Sub(n.at) > silentAfter:
			return silent
		case n.locate != nil:
			return fault.New(fault.Busy, "node %s has not yet responded to another request to locate a disk: retry in a few seconds", in.GetNode())
		}
		n.locate = pending
		return nil
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if n.locate == pending {
			n.locate = nil
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	select {
	case <-ctx.Done():
		return nil, silent
	case outcome := <-pending.outcome:
		if outcome.GetError() != "" {
			return nil, fault.New(fault.Precondition, "%s", outcome.GetError())
		}
		return &v1.LocateDiskResponse{Method: outcome.GetMethod()}, nil
	}
}
