package node

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

const (
	// reportInterval must be far below decide.CephSilence.
	reportInterval = 2 * time.Second
	reportTimeout  = 30 * time.Second
)

// Report checks the staged volumes and keeps the node's fence.Report up to date, until ctx is done. kubelet ignores their conditions.
func Report(ctx context.Context, s *Server) error {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { // a mount that hangs must not delay the answers
		for wait.For(ctx, checkInterval) {
			checker{s}.checkAll(ctx)
		}
	})
	reporters := map[string]*reporter{}
	for wait.For(ctx, reportInterval) {
		sites, err := reportsBySite(s)
		if err != nil {
			s.cfg.Log.Debug("cannot list the staged volumes; will retry", logging.KeyError, err)
		}
		for key, wanted := range sites {
			if reporters[key] == nil {
				reporters[key] = &reporter{server: s}
			}
			if r := reporters[key]; r.running.TryLock() { // nor must another cluster that hangs
				work.Go(func() {
					defer r.running.Unlock()
					if err := r.store(ctx, wanted); err != nil && ctx.Err() == nil {
						s.cfg.Log.Debug("cannot report the state of the mounts; will retry", logging.KeyError, err)
					}
				})
			}
		}
	}
	return nil
}

// siteReport is the content of the report in one Ceph cluster.
type siteReport struct {
	entry      clustermap.Cluster
	hasVolumes bool
	problems   []fence.Problem
}

// reportsBySite merges the entries of the cluster map that share a report, such as those of subvolume groups.
func reportsBySite(s *Server) (map[string]*siteReport, error) {
	entries, err := s.cfg.Clusters.Clusters()
	if err != nil {
		return nil, err
	}
	volumes, err := s.state.volumes()
	if err != nil {
		return nil, err
	}
	sites, byID := map[string]*siteReport{}, map[storage.ClusterID]*siteReport{}
	for _, entry := range entries {
		key := strings.Join(slices.Sorted(slices.Values(entry.Endpoint().Monitors)), ",")
		if entry.Isolated {
			key += " " + entry.RadosNamespace
		}
		if sites[key] == nil {
			sites[key] = &siteReport{entry: entry}
		}
		byID[entry.ID] = sites[key]
	}
	for _, volume := range volumes {
		v, err := s.current(volume)
		if err != nil {
			return nil, err
		}
		if v == nil || byID[v.Cluster] == nil {
			continue
		}
		site := byID[v.Cluster]
		site.hasVolumes = true
		stored, _ := s.problems.Load(volume)
		if problem, exists := stored.(fence.Problem); exists {
			site.problems = append(site.problems, problem)
		}
	}
	return sites, nil
}

// reporter stores the report in one Ceph cluster.
type reporter struct {
	server    *Server
	running   sync.Mutex
	isRemoved bool // the cluster is known to have no report
}

func (r *reporter) store(ctx context.Context, wanted *siteReport) error {
	if r.isRemoved = r.isRemoved && !wanted.hasVolumes; r.isRemoved {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	conn, err := r.server.connectNoSecrets(ctx, wanted.entry.ID)
	if err != nil {
		return err
	}
	reports, name := wanted.entry.Reports(conn), fence.ReportName(r.server.id(), r.server.cfg.Driver)
	old, err := reports.Read(ctx, name)
	if err != nil {
		return err
	}
	if !wanted.hasVolumes {
		if old != nil {
			err = reports.Remove(ctx, old)
		}
		r.isRemoved = err == nil
		return err
	}
	answer := rand.Text()
	if old != nil && !old.Value.IsAsked {
		answer = old.Value.Answer
	}
	_, err = reports.Write(ctx, name, old, fence.NewReport(answer, wanted.problems))
	return err
}
