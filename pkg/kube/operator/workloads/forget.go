package workloads

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
)

// Forget drops what the controller knows about a deleted cluster. It keeps the time of the last restart and the held images, in
// case daemons or jobs are still running.
func (c *Controller) Forget() {
	l := &c.Restarts
	l.mu.Lock()
	l.waitReasons, l.rejections, l.decisions, l.batch, l.pause = nil, nil, nil, restartBatch{}, rollout.Step{}
	l.mu.Unlock()

	c.Requests.mu.Lock()
	c.Requests.nodes, c.Requests.refused = nil, nil
	c.Requests.mu.Unlock()

	c.applied.mu.Lock()
	c.applied.last = nil
	c.applied.mu.Unlock()
}

// Forget drops the last search.
func (p *PodProblems) Forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.at, p.list, p.affected = time.Time{}, nil, nil
}
