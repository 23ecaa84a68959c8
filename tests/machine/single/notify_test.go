package single

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

const secretPath = "/only-we-know"

type message struct{ ID, Event, Code, Title, Next string }

// inbox receives the webhooks of a cluster.
type inbox struct {
	refuses atomic.Bool
	mu      sync.Mutex
	all     []message
}

// subscribe adds a target with the shortest delay.
func subscribe(t *testing.T, c *cluster) *inbox {
	in := &inbox{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m message
		if in.refuses.Load() || json.NewDecoder(r.Body).Decode(&m) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		in.mu.Lock()
		defer in.mu.Unlock()
		in.all = append(in.all, m)
	}))
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(file, []byte(server.URL+secretPath+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("notify", "add", "hook", "--type", "json", "--url-file", file, "--delay", "1s")
	return in
}

func (in *inbox) received() []message {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.all)
}

// await waits for a message, which must arrive exactly once.
func (in *inbox) await(t *testing.T, event, code string) message {
	t.Helper()
	for deadline := time.Now().Add(awaitLimit); ; time.Sleep(200 * time.Millisecond) {
		all := in.received()
		found := slices.DeleteFunc(slices.Clone(all), func(m message) bool { return m.Event != event || m.Code != code })
		if len(found) == 1 && found[0].Next != "" {
			t.Logf("%s; next step: %s", found[0].Title, found[0].Next)
			return found[0]
		}
		if len(found) > 0 || time.Now().After(deadline) {
			t.Fatalf("want one message %s %s with a next step, got %+v", event, code, all)
		}
	}
}

func testNotifications(t *testing.T, c *cluster, in *inbox) {
	admin := filepath.Join(supervisorapi.CoordinatorDir(c.dir), supervisorapi.AdminDir)
	in.refuses.Store(true)
	c.must("pool", "create", "vms", "--bytes", "1GB", "--failure-domain", "osd", "--yes", "--certs", admin)
	c.await("the failed delivery is shown", func(st *statusapi.Status) bool { return check(st, string(codes.NotifyFailing)) })
	c.refused([]string{"503"}, "notify", "test")
	in.refuses.Store(false)
	c.must("notify", "test", "hook")
	in.await(t, "plan-ended", "")
	log, err := os.ReadFile(filepath.Join(c.dir, "log", "holdfastd.log"))
	if text := string(log) + c.must("notify", "list"); err != nil || strings.Contains(text, secretPath) {
		t.Errorf("the URL is in the log or the list: %v", err)
	}
	c.must("notify", "remove", "hook")

	// The operator learns of a failing disk from the agent's report to the coordinators.
	store, err := pki.Open(admin)
	if err != nil {
		t.Fatal(err)
	}
	addresses, _ := coordinatorapi.Endpoints(admin)
	client := coordinatorapi.New(store, addresses)
	defer client.Close()
	c.await("the coordinators have the agent's checks", func(*statusapi.Status) bool {
		api, err := client.At(addresses[0])
		if err != nil {
			t.Fatal(err)
		}
		list, _ := api.ListNodes(t.Context(), &v1.ListNodesRequest{Inventory: true})
		return len(list.GetNodes()) == 1 && strings.Contains(string(list.GetNodes()[0].GetInventory()), `"health":{"checks":[`)
	})
}
