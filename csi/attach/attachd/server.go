package attachd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	processes "github.com/holdfast-storage/holdfast/pkg/base/process"
)

// Config configures the attach daemon.
type Config struct {
	Socket   string // unix socket to listen on; created with mode 0600
	StateDir string // must be short, because it contains sockets; on Kubernetes, shared with the node plugin
	// OpTimeout is the timeout for a helper's RADOS operations. When it expires, the application gets an I/O error, and a file system shuts
	// down. Zero means none: requests wait for the cluster, as with the kernel's clients.
	OpTimeout time.Duration
	Log       *slog.Logger
}

// Run serves until ctx is done. The helpers keep running.
func Run(ctx context.Context, cfg Config) error {
	if len(filepath.Join(cfg.StateDir, "0123456789abcdef", "qmp.sock")) > 107 {
		return fault.New(fault.Invalid, "state directory %s: the path is too long for the unix sockets in it; the limit is 80 bytes",
			cfg.StateDir)
	}
	if err := os.MkdirAll(cfg.StateDir, 0o700); err != nil {
		return fmt.Errorf("create state directory: %w", err)
	}
	k := &server{cfg: cfg, locks: keylock.New()}
	listener, err := listen(ctx, cfg.Socket)
	if err != nil {
		return err
	}
	k.report()
	httpServer := &http.Server{Handler: k.handler(), ReadHeaderTimeout: 10 * time.Second}
	served := make(chan error, 1)
	go func() { served <- httpServer.Serve(listener) }()
	cfg.Log.Info("attach daemon is ready", logging.KeyPath, cfg.Socket)
	k.sweep(ctx, served)
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	err = httpServer.Shutdown(stop)
	if served := <-served; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

// listen creates the socket, and replaces a stale one.
func listen(ctx context.Context, path string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("create socket directory: %w", err)
	}
	var dialer net.Dialer
	if conn, err := dialer.DialContext(ctx, "unix", path); err == nil {
		conn.Close()
		return nil, fault.New(fault.Exists, "another attach daemon is already listening on %s", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove stale socket: %w", err)
	}
	old := unix.Umask(0o177) // other users must not be able to connect even briefly
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", path)
	unix.Umask(old)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	return listener, nil
}

type server struct {
	exitTimeout time.Duration // how long an unmounted ceph-fuse gets to exit; zero means 15 seconds

	cfg   Config
	locks *keylock.Locks
}

// report logs which helpers of an earlier daemon still run.
func (k *server) report() {
	for _, r := range k.records() {
		if r.Process.alive() {
			k.cfg.Log.Info("took over a working attachment from the previous attach daemon",
				logging.KeyVolume, r.Spec.Volume, "pid", r.Process.PID, "kind",
				r.Spec.Kind)
		} else {
			k.cfg.Log.Warn("an attachment of the previous attach daemon no longer works", logging.KeyVolume, r.Spec.Volume, "kind", r.Spec.Kind)
		}
	}
}

// sweep logs each unexpected exit of a helper once, and frees the programs that wait for a killed one.
func (k *server) sweep(ctx context.Context, served chan error) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	dead := map[process]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case err := <-served:
			served <- err
			return
		case <-ticker.C:
		}
		for _, r := range k.records() {
			k.abortIfHung(r)
			if !r.Process.alive() && !dead[r.Process] && r.Process.PID != 0 && !r.Stopping {
				dead[r.Process] = true
				k.cfg.Log.Error("the process that served an attached volume has died; the volume must be staged again", logging.KeyVolume,
					r.Spec.Volume,
					"pid", r.Process.PID, "kind", r.Spec.Kind, "tail", tail(filepath.Join(k.dir(r.Spec.ID), "log")))
			}
		}
	}
}

// abortIfHung fails the requests to a ceph-fuse that was killed, but cannot exit.
func (k *server) abortIfHung(r record) {
	if start, _, err := processes.State(r.Process.PID); err != nil || start != r.Process.Start || r.Process.Boot != bootID() {
		return
	}
	if hung, err := processes.AbortHungFUSE(r.Process.PID, r.Device); hung {
		k.cfg.Log.Warn("aborting the FUSE connection of a killed process that hangs", logging.KeyVolume, r.Spec.Volume, logging.KeyError, err)
	}
}

func (k *server) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/start", call(func(ctx context.Context, s Spec) (Status, error) { return k.start(ctx, s) }))
	mux.HandleFunc("POST /v1/stop", call(func(ctx context.Context, r idRequest) (struct{}, error) {
		return struct{}{}, k.stop(ctx, r.ID, r.Dead)
	}))
	mux.HandleFunc("POST /v1/resize", call(func(ctx context.Context, r idRequest) (Status, error) {
		return k.resize(ctx, r.ID, r.Size)
	}))
	mux.HandleFunc("POST /v1/describe", call(func(_ context.Context, r idRequest) (Status, error) { return k.describe(r.ID) }))
	mux.HandleFunc("POST /v1/list", call(func(context.Context, struct{}) ([]Status, error) { return k.list(), nil }))
	mux.HandleFunc("POST /v1/ability", call(func(context.Context, struct{}) (Ability, error) { return checkHelpers(), nil }))
	return mux
}

// call adapts a typed function to JSON over HTTP.
func call[In, Out any](f func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		err := json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(&in)
		if err != nil {
			err = fault.As(fault.Invalid, fmt.Errorf("read request: %w", err))
		}
		var out Out
		if err == nil {
			out, err = f(r.Context(), in)
		}
		w.Header().Set("Content-Type", "application/json")
		if err != nil {
			w.WriteHeader(http.StatusConflict)
			_ = json.NewEncoder(w).Encode(toWire(err)) // fails only if the caller disconnected
			return
		}
		_ = json.NewEncoder(w).Encode(out)
	}
}
