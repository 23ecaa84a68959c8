package clustercmd

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestHungOrFailingAgentMakesTheStatusAWarning(t *testing.T) {
	dir, err := os.MkdirTemp("", "hf") // short, for the socket
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	status := &statusapi.Status{Health: health.OK}
	addAgentChecks(t.Context(), dir, status)
	if status.Health != health.OK {
		t.Errorf("without an agent the status is %+v", status)
	}
	os.Mkdir(filepath.Dir(agentapi.Socket(dir)), 0o700)
	listener, err := net.Listen("unix", agentapi.Socket(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	addAgentChecks(ctx, dir, status)
	if status.Health != health.Warn || status.Verdict.Next == "" {
		t.Errorf("with a hung agent the status is %+v", status)
	}
	failing := httptest.NewUnstartedServer(http.NotFoundHandler())
	failing.Listener.Close()
	failing.Listener = listener
	failing.Start()
	defer failing.Close()
	status = &statusapi.Status{Health: health.OK}
	addAgentChecks(t.Context(), dir, status)
	if status.Health != health.Warn || status.Verdict.Next == "" {
		t.Errorf("with a failing agent the status is %+v", status)
	}
}

func TestStatusShowsTheExplainCommandOnce(t *testing.T) {
	const explain = "holdfast explain HF-OSD-DOWN"
	for action, lines := range map[string]int{explain: 0, "check n1": 1, "check n1: `" + explain + "`": 1} {
		var out strings.Builder
		printVerdict(&out, health.Summary{}, []health.Check{{Code: "HF-OSD-DOWN", Severity: health.Warn, Action: action}})
		if text := out.String(); strings.Count(text, "  action: ") != lines || !strings.HasSuffix(text, "see:    "+explain+"\n") {
			t.Errorf("the action %q is printed as:\n%s", action, text)
		}
	}
}
