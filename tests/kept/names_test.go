package kept

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/agent"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/poll"
)

//nolint:staticcheck // the deprecated names are the subject
func TestDeprecatedNamesKeepTheirMeaning(t *testing.T) {
	for osds, want := range [][2]int{{0, 0}, {1, 1}, {2, 1}, {3, 2}, {daemon.MaxReplicas, 2}} {
		if c := (daemon.Config{OSDs: osds}); [2]int{c.Replicas(), c.MinReplicas()} != want {
			t.Errorf("%d OSDs: %d copies, at least %d", osds, c.Replicas(), c.MinReplicas())
		}
	}
	if _, err := agent.ListenMetrics(t.Context(), "0.0.0.0:0"); !errors.Is(err, fault.Invalid) {
		t.Errorf("an address that other machines reach: %v", err)
	}
	if listener, err := agent.ListenMetrics(t.Context(), "127.0.0.1:0"); err != nil || listener.Close() != nil {
		t.Errorf("a loopback address: %v", err)
	}

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	socket, served := filepath.Join(t.TempDir(), "s"), make(chan error)
	go func() { served <- server.NewMetrics("v", func() error { return nil }).Serve(ctx, "unix://"+socket) }()
	client := http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}}
	err := poll.Until(ctx, 10*time.Millisecond, func() (bool, error) {
		response, err := client.Get("http://holdfast/metrics")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK, nil
	})
	stop()
	if err := errors.Join(err, <-served); err != nil {
		t.Errorf("serve metrics: %v", err)
	}
}
