package supervisor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

//holdfast:checks one-machine members

// This file handles the certificates that the user chose. Those of the cluster's CA are renewed by Supervisor.renew.

const followInterval = 5 * time.Second

// watchCertificates reloads and renews the certificates until ctx is done. Each job has its own goroutine, because a renewal can wait half
// an hour for name servers, and a gateway restart can wait minutes for Ceph.
func (s *Supervisor) watchCertificates(ctx context.Context) {
	var wg sync.WaitGroup
	store := s.in.Certificates()
	progress := func(text string) { s.in.Tools.Log.Info("renewing a certificate", logging.KeyStep, text) }
	for _, service := range certstore.Services() {
		wg.Go(func() {
			s.repeatCertificateJob(ctx, service, func() error { return store.Follow(service, time.Now()) })
		})
		wg.Go(func() {
			s.repeatCertificateJob(ctx, service, func() error { return store.Renew(ctx, service, s.in.Tools.Runner, progress, time.Now()) })
		})
	}
	s.repeatCertificateJob(ctx, certstore.S3, func() error { return s.s3.FollowCertificate(ctx) })
	wg.Wait()
}

// repeatCertificateJob runs a job periodically, and logs a persistent error only once.
func (s *Supervisor) repeatCertificateJob(ctx context.Context, service certstore.Service, job func() error) {
	wait.Repeat(ctx, followInterval, job, func(err error) {
		s.in.Tools.Log.Error("could not update a certificate", logging.KeyName, service, logging.KeyError, err)
	})
}

// certificateChecks returns a check for each certificate that needs the user's attention.
func (s *Supervisor) certificateChecks(now time.Time) (list []health.Check) {
	for _, service := range certstore.Services() {
		if service == certstore.S3 && s.in.EnabledGateway() == nil {
			continue
		}
		if r := s.in.Certificates().Report(service, now, verdict.Facts{Dir: s.in.Dir}.Command); r.Problem != "" {
			list = append(list, health.Check{
				Code: string(codes.CertificateExpires), Severity: health.Warn, Message: r.Problem, Action: r.Action,
				Subjects: []string{fmt.Sprint("the certificate for ", service)},
			})
		}
	}
	return list
}
