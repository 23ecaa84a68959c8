package shares

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareserver"
)

const (
	callReport jsonrpc.Method[reportRequest, report]      = "/v1/shares/report"
	callCheck  jsonrpc.Method[share.Config, jsonrpc.None] = "/v1/shares/check"

	peerTimeout = 3 * time.Second
)

type reportRequest struct {
	Revision uint64 `json:"revision"` // the newest that the caller knows
	Clients  bool   `json:"clients,omitempty"`
}

// report is the holder's description of its servers.
type report struct {
	shareserver.Report
	Host      string                                   `json:"host"`
	Problem   string                                   `json:"problem,omitempty"`  // it affects all shares
	IsUnfit   bool                                     `json:"is_unfit,omitempty"` // see canServe
	Connected map[share.Protocol]map[share.ID][]string `json:"connected,omitempty"`
}

// ServePeers adds the calls of the other machines.
func (s *Service) ServePeers(mux *http.ServeMux) {
	callReport.Handle(mux, s.report)
	callCheck.Handle(mux, func(_ context.Context, c share.Config) (jsonrpc.None, error) { return jsonrpc.None{}, s.checkHere(c) })
}

func (s *Service) others() []roster.Machine {
	if s.Members == nil {
		return nil
	}
	return s.Members.Others()
}

func (s *Service) other(name string) (roster.Machine, bool) {
	all := s.others()
	if i := slices.IndexFunc(all, func(m roster.Machine) bool { return m.Name == name }); i >= 0 {
		return all[i], true
	}
	return roster.Machine{}, false
}

func (s *Service) report(ctx context.Context, request reportRequest) (report, error) {
	v := s.current()
	if request.Revision > v.report.Revision {
		wake(s.wakeLease)
	}
	if !v.hasLease(s.Machine) || time.Since(v.reported) > callTimeout || s.isPaused.Load() {
		return report{}, fault.New(fault.Unavailable, "it cannot confirm that it serves the shares")
	}
	if request.Clients {
		v.report.Connected, _ = shareserver.ListClients.Call(ctx, s.serverClient(), jsonrpc.None{}) // they are shown as unknown
	}
	return v.report, nil
}

func (s *Service) queryHolder(ctx context.Context, now state, withClients bool) (got report, err error) {
	limit, request := peerTimeout, reportRequest{Revision: now.Revision, Clients: withClients}
	if withClients {
		limit *= 4
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	switch m, isMember := s.other(now.Holder); {
	case now.Holder == s.Machine:
		got, err = s.report(ctx, request)
	case isMember:
		got, err = callReport.Call(ctx, s.Members.ClientOf(m), request)
	default:
		if err := s.checkHere(now.Config); err != nil {
			return got, fault.New(fault.Unavailable, "no machine serves the shares; on %s: %w", s.Machine, err)
		}
		return got, fault.New(fault.Unavailable, "no machine serves the shares yet")
	}
	if err != nil {
		return got, fmt.Errorf("%s: %w", now.Holder, err)
	}
	return got, nil
}
