package supervisor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
)

//holdfast:checks one-machine members

const (
	pingInterval = 20 * time.Second
	pingTimeout  = 20 * time.Second
	hungAfter    = 2 // the number of consecutive timed-out pings after which a process counts as hung
)

// hangWatch finds children that run but do not respond. Ceph's daemons are not included, because Ceph detects their hangs itself.
type hangWatch struct {
	mu     sync.Mutex
	missed map[string]missedPings // keyed by child name
}

type missedPings struct{ pid, count int }

// hangDetector pings the machine's daemons.
type hangDetector struct {
	*installation.Installation
	children *child.Table

	hangs hangWatch
}

func (h *hangWatch) record(d statusapi.Daemon, timedOut bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	last := h.missed[d.Name]
	if last.pid != d.PID || !timedOut {
		last = missedPings{pid: d.PID}
	}
	if timedOut {
		last.count++
	}
	if h.missed == nil {
		h.missed = map[string]missedPings{}
	}
	h.missed[d.Name] = last
}

func (h *hangWatch) checks(daemons []statusapi.Daemon) (list []health.Check) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, d := range daemons {
		if last := h.missed[d.Name]; last.pid != d.PID || last.count < hungAfter {
			continue
		}
		code, effect := codes.CoordinatorDown, "plans may not make progress"
		if d.Name == child.Agent {
			code, effect = codes.DaemonDown, "disks are not monitored"
		}
		list = append(list, health.Check{
			Code: string(code), Severity: health.Warn, Message: fmt.Sprintf("%s is running but does not respond, so %s", d.Name, effect),
			Action:   fmt.Sprintf("check `dmesg` for a hung disk, then run `kill -9 %d`; the supervisor restarts the process", d.PID),
			Subjects: []string{d.Name},
		})
	}
	return list
}

// watchHangs pings the agent and the coordinators until ctx is done.
func (s *hangDetector) watchHangs(ctx context.Context) {
	for wait.For(ctx, pingInterval) {
		var pings sync.WaitGroup
		pings.Go(func() {
			s.ping(ctx, child.Agent, func(ctx context.Context) { _, _ = agentapi.NewClient(s.Dir).Status(ctx) })
		})
		for _, c := range s.Coordinators() {
			pings.Go(func() {
				s.ping(ctx, services.ChildCoordinator(c), func(ctx context.Context) { s.pingCoordinator(ctx, s.CoordinatorAddress(c)) })
			})
		}
		pings.Wait()
	}
}

// ping makes a call and records whether it used up most of its timeout. A quick error is not a hang: other checks report a
// process that has exited.
func (s *hangDetector) ping(ctx context.Context, name string, call func(context.Context)) {
	d, _ := s.children.Status(name)
	if d.Name == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	started := time.Now()
	call(ctx)
	s.hangs.record(d, d.PID != 0 && time.Since(started) > pingTimeout*9/10)
}

func (s *hangDetector) pingCoordinator(ctx context.Context, address string) {
	store, err := pki.Open(s.CoordinatorDir(installation.AdminDir))
	if err != nil {
		return
	}
	client := coordinatorapi.New(store, []string{address})
	defer client.Close()
	if api, err := client.At(address); err == nil {
		_, _ = api.GetStatus(ctx, &coordinatorv1.GetStatusRequest{}, grpc.WaitForReady(true))
	}
}
