package supervisor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/control/notify/notifytest"
	"github.com/holdfast-storage/holdfast/pkg/disk/smart"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// newQuietScene returns a scene whose observation and write probe stay current, so that the supervisor never contacts Ceph.
func newQuietScene(t *testing.T) *scene {
	c, later := newScene(t), time.Now().Add(time.Hour)
	c.seen.At = later
	c.s.observer.last, c.s.in.State.CSI = c.seen, false
	c.s.prober.probe.Started(time.Now())
	c.s.prober.probe.Wrote(later)
	return c
}

func TestOnlyAStuckStartIsObserved(t *testing.T) {
	c := newQuietScene(t)
	c.s.life.Started = time.Now()
	for _, phase := range []string{statusapi.StateStopping, statusapi.StateStarting} {
		c.s.life.Phase = phase
		if c.s.notifySources(t.Context()) != nil {
			t.Errorf("a cluster that is %s is observed", phase)
		}
	}
	c.s.life.EndStartup(errors.New("osd.1 does not start"))
	if list := c.s.notifySources(t.Context()); len(list) != 1 || !list[0].Partial ||
		list[0].Checks[0].Code != string(codes.UpIncomplete) {
		t.Errorf("%+v", list)
	}
}

func TestFailingDiskOfTheAgentIsAnnounced(t *testing.T) {
	c, hook := newQuietScene(t), notifytest.Receiver(t)
	c.sight.Health = map[storage.DiskID]smart.Health{"D1": {State: smart.Failing, Concerns: []string{"8 unreadable sectors"}}}
	listener, err := server.ListenUnix(t.Context(), agentapi.Socket(c.s.in.Dir))
	c.must(err)
	c.run(func(ctx context.Context) error { return jsonrpc.Serve(ctx, listener, c.agent.Handler()) })
	_, err = notify.Directory{DataDir: c.s.in.Dir, Site: c.s.notifier.Site}.Add(t.Context(), notify.Target{
		Name: "hook", URL: storage.NewSecret(hook.Address), Settings: notify.Settings{Type: notify.JSON, CA: hook.CA, DelaySeconds: 1},
	}, false, false)
	c.must(err)
	c.must(c.s.notifier.Test(t.Context(), "hook"))
	if list, err := c.s.notifyTargets(t.Context()); err != nil || len(list) != 1 || list[0].Delivered.IsZero() {
		t.Errorf("%+v, %v", list, err)
	}
	c.work.Go(func() { c.s.notifier.Run(t.Context()) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if wait.Poll(ctx, 50*time.Millisecond, func(context.Context) (bool, error) {
		return slices.ContainsFunc(hook.Messages(), func(m notify.Message) bool {
			return m.Code == string(codes.DiskFailing) && strings.Contains(m.Title, "8 unreadable sectors") && strings.HasPrefix(m.Next, "replace")
		}), nil
	}) != nil {
		t.Errorf("no message about the disk: %+v", hook.Messages())
	}
}
