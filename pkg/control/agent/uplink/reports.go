package uplink

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// reportPause is the shortest time between two reports. A running plan changes the agent's state all the time.
const reportPause = 2 * time.Second

// reporter sends the node's report for the web page. While the report does not change, it sends only its digest.
type reporter struct {
	report func() ([]byte, error)
	locate func(disk string) (string, error)
	put    func(context.Context, *v1.PutReportRequest) (*v1.PutReportResponse, error)

	sent    []byte // the digest of the last report that a leader accepted
	located *v1.LocateOutcome
}

// reportLoop reports on each change, and periodically.
func (u *Uplink) reportLoop(ctx context.Context) error {
	if u.Report == nil || u.Locate == nil {
		return nil
	}
	r := &reporter{report: u.Report, locate: u.Locate}
	r.put = func(ctx context.Context, in *v1.PutReportRequest) (*v1.PutReportResponse, error) {
		return call(ctx, u, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.PutReportResponse, error) {
			return api.Reports.PutReport(ctx, in, o...)
		})
	}
	for last := ""; ; {
		changed := u.Agent.Changed()
		switch err := r.send(ctx); {
		case err == nil || ctx.Err() != nil:
			last = ""
		case errors.Is(err, fault.Unavailable): // reconcileLoop logs an outage
			u.Log.Debug("cannot send the report for the web page", logging.KeyError, err)
		case err.Error() != last:
			last = err.Error()
			u.Log.Warn("cannot send the report for the web page", logging.KeyError, err)
		}
		if !wait.For(ctx, reportPause) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(coordinatorapi.ReportInterval - reportPause):
		}
	}
}

// send sends one report. If the leader then requests the full report or the outcome of an order, send sends that immediately.
func (r *reporter) send(ctx context.Context) error {
	report, err := r.report()
	if err != nil {
		return err
	}
	digest := sha256.Sum256(report)
	const maxCalls = 3 // one call each for the digest, the report and the outcome
	for range maxCalls {
		request := &v1.PutReportRequest{Digest: digest[:], Located: r.located}
		if !bytes.Equal(r.sent, digest[:]) {
			request.Report = report
		}
		response, err := r.put(ctx, request)
		if err != nil {
			return err
		}
		if response.GetSendReport() {
			r.sent = nil
			continue
		}
		r.sent, r.located = digest[:], nil
		order := response.GetLocate()
		if order == nil {
			break
		}
		r.located = &v1.LocateOutcome{Id: order.GetId()}
		if r.located.Method, err = r.locate(order.GetDisk()); err != nil {
			r.located.Error = err.Error()
		}
	}
	return nil
}
