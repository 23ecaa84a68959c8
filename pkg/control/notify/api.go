package notify

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// The paths on the supervisor's socket.
const (
	pathReload = "/v1/notify/reload"
	pathTest   = "/v1/notify/test/"
)

// Register adds the endpoints for `holdfast notify` to the supervisor's API.
func (n *Notifier) Register(mux *http.ServeMux) {
	mux.HandleFunc("POST "+pathReload, jsonrpc.HandleAction(func(r *http.Request) error {
		defer n.Wake()
		defer n.save(r.Context())
		return n.Reload(r.Context())
	}))
	mux.HandleFunc("POST "+pathTest+"{name}", jsonrpc.HandleAction(func(r *http.Request) error {
		return n.Test(r.Context(), r.PathValue("name"))
	}))
}

func (d Directory) post(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout+storeTimeout)
	defer cancel()
	return jsonrpc.Client{
		HTTP: jsonrpc.NewUnixClient(config.Paths{Dir: d.DataDir}.SupervisorSocket()), Peer: "the supervisor",
		Absent: "no supervisor is running, so no notifications are sent until you run `" + d.Site.Command("up") + "`",
	}.Post(ctx, path, nil)
}

// reloadSupervisor tells the supervisor to reread the targets. It ignores errors, because the supervisor also reads the
// targets periodically and when it starts.
func (d Directory) reloadSupervisor(ctx context.Context) { _ = d.post(ctx, pathReload) }

// Test makes the supervisor send a test message, which also verifies that sending works from the supervisor's environment. If no supervisor
// can do that, Test sends the message itself, and returns a note for the user.
func (d Directory) Test(ctx context.Context, name string) (note string, err error) {
	t, err := d.Target(ctx, name)
	if err != nil {
		return "", err
	}
	absent := d.post(ctx, pathTest+name)
	switch {
	case absent == nil:
		return "", nil
	case !errors.Is(absent, jsonrpc.ErrNotRunning):
		return "", fault.New(fault.Unavailable, "%v", absent) // whatever the cause, the delivery has failed
	}
	if t.Err == nil {
		t.Err = t.Validate()
	}
	return absent.Error(), send(ctx, t, new(outbox).stamp(testMessage(name, d.Site), time.Now(), d.Site))
}
