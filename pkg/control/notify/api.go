package notify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"syscall"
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
	respond := func(w http.ResponseWriter, err error) {
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	}
	mux.HandleFunc("POST "+pathReload, func(w http.ResponseWriter, r *http.Request) {
		respond(w, n.Reload(r.Context()))
		n.save(r.Context())
		n.Wake()
	})
	mux.HandleFunc("POST "+pathTest+"{name}", func(w http.ResponseWriter, r *http.Request) {
		respond(w, n.Test(r.Context(), r.PathValue("name")))
	})
}

// post calls the supervisor. It returns fault.Precondition if none is running, or if it is too old to send notifications.
func (d Directory) post(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout+storeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://holdfast"+path, nil)
	if err != nil {
		return fmt.Errorf("build the request: %w", err)
	}
	response, err := jsonrpc.NewUnixClient(config.Paths{Dir: d.DataDir}.SupervisorSocket()).Do(request)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return fault.New(fault.Precondition, "no supervisor is running, so no notifications are sent until you run `%s`", d.Site.Command("up"))
	}
	if err != nil {
		return fmt.Errorf("call the supervisor of %s: %w", d.DataDir, err)
	}
	defer response.Body.Close()
	switch text, _ := io.ReadAll(io.LimitReader(response.Body, 4096)); response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusNotFound:
		return fault.New(fault.Precondition, "the running supervisor is too old to send notifications: run `%s`, then `%s`",
			d.Site.Command("down"), d.Site.Command("up"))
	default:
		return fault.New(fault.Unavailable, "%s", strings.TrimSpace(string(text)))
	}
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
	if !errors.Is(absent, fault.Precondition) {
		return "", absent
	}
	if t.Err == nil {
		t.Err = t.Validate()
	}
	return absent.Error(), send(ctx, t, new(outbox).stamp(testMessage(name, d.Site), time.Now(), d.Site))
}
