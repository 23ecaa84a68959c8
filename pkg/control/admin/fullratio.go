package admin

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/headroom"
)

// RestoreFullRatio restores the full ratio after `volume reclaim --full` raised it and was then killed. It returns the restored ratio, or 0
// if there was nothing to do. If concurrent is false, it does nothing as long as that command may still be running.
func RestoreFullRatio(ctx context.Context, c commands.Conn, concurrent bool) (float64, error) {
	if concurrent {
		return headroom.Restore(ctx, headroomConn{c})
	}
	return headroom.RestoreLate(ctx, headroomConn{c}, time.Now())
}

// headroomConn adapts a connection to package headroom.
type headroomConn struct{ commands.Conn }

func (h headroomConn) Ask(ctx context.Context, c headroom.Command) ([]byte, error) {
	cmd := map[string]any{"prefix": c.Prefix}
	for _, arg := range c.Args {
		cmd[arg.Name] = arg.Value
	}
	if c.Mgr {
		return h.Mgr(ctx, cmd, nil)
	}
	return h.Mon(ctx, cmd, nil)
}
