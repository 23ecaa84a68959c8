package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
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
	checkInterval  = 10 * time.Second
	lockTimeout    = time.Second
	checkCalls     = 8
)

// Report checks the staged volumes and keeps this node's fence.Report up to date, until ctx is done. kubelet ignores their conditions.
func (s *Server) Report(ctx context.Context) error {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { // a mount that hangs must not delay the answers
		for wait.For(ctx, checkInterval) {
			s.CheckMounts(ctx)
		}
	})
	reporters := map[string]*reporter{}
	for wait.For(ctx, reportInterval) {
		sites, err := s.reportsBySite()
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
func (s *Server) reportsBySite() (map[string]*siteReport, error) {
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

// CheckMounts checks all staged volumes once, and remembers their problems for the report.
func (s *Server) CheckMounts(ctx context.Context) {
	volumes, _ := s.state.volumes() // Report logs the error
	var checks errgroup.Group
	checks.SetLimit(checkCalls)
	for _, volume := range volumes {
		checks.Go(func() error {
			found := s.diagnose(ctx, volume)
			stored, _ := s.problems.Load(volume)
			switch last, _ := stored.(fence.Problem); {
			case found.Condition == "":
				s.problems.Delete(volume)
			case found.Condition == last.Condition: // the text may have a changing figure
			default:
				s.confirm(ctx, found)
			}
			return nil
		})
	}
	_ = checks.Wait() // there are no errors
}

// confirm repeats a check under the volume's lock, because a volume that is being staged or unstaged looks broken.
func (s *Server) confirm(ctx context.Context, found fence.Problem) {
	waiting, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	unlock, err := s.locks.Lock(waiting, found.Volume)
	if err != nil {
		return
	}
	defer unlock()
	if s.diagnose(ctx, found.Volume).Condition == found.Condition && ctx.Err() == nil {
		s.problems.Store(found.Volume, found)
		s.cfg.Log.Warn("a mount has a problem", logging.KeyVolume, found.Volume, "condition", found.Condition, "text", found.Text)
		if found.Condition == fence.Dead && s.cfg.Driver == storage.CephFS {
			if err := s.evictGoneClients(ctx, found.Volume); err != nil {
				s.cfg.Log.Warn("cannot evict a client that has exited", logging.KeyVolume, found.Volume, logging.KeyError, err)
			}
		}
	}
}

// evictGoneClients ends the sessions of a volume's killed clients. All other clients would wait a minute for their capabilities.
func (s *Server) evictGoneClients(ctx context.Context, volume string) error {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	v, err := s.current(volume)
	if err != nil || v == nil {
		return err
	}
	_, note, err := s.noteOf(ctx, volume)
	if err != nil || note == nil {
		return err
	}
	conn, err := s.connectNoSecrets(ctx, v.Cluster)
	for _, c := range note.Value.Clients {
		lives := true
		if err == nil {
			lives, err = s.isClientAlive(ctx, volume, c)
		}
		if err == nil && !lives {
			err = conn.Fence(ctx, c.Address, time.Hour)
		}
	}
	return err
}

// diagnose returns a problem without a condition if the volume is fine, or no longer staged.
func (s *Server) diagnose(ctx context.Context, volume string) fence.Problem {
	problem := func(c fence.Condition, text any) fence.Problem {
		return fence.Problem{Volume: volume, Condition: c, Text: fmt.Sprint(text)}
	}
	v, err := s.current(volume)
	if err != nil || v == nil {
		return problem("", "")
	}
	err = s.checkInTime(ctx, v)
	if v.Mount != nil {
		if eviction := s.evictions.observe(volume, err, time.Now()); eviction != "" {
			return problem(fence.Evicted, eviction)
		}
	}
	var st unix.Statfs_t
	if err == nil && !v.Block {
		st, err = s.statfs(ctx, v.Staging)
	}
	switch space := v.spaceOf(st); {
	case errors.Is(err, attach.ErrLost):
		return problem(fence.Dead, err)
	case err != nil:
		return problem(fence.Waiting, err)
	case s.hasStoppedWriting(v):
		return problem(fence.ReadOnly, "the file system became read-only after an error: see dmesg on the node")
	case v.Block || v.ReadOnly || st.Flags&unix.ST_RDONLY != 0:
	case space.IsFull():
		return problem(fence.Full, "it has no space or no inodes left")
	case space.IsNearFull():
		return problem(fence.NearlyFull, "less than a tenth of its space or of its inodes is free")
	}
	return problem("", "")
}
