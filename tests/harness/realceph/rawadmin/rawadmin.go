// Package rawadmin queries a real cluster as its administrator from within the test process. The `ceph` program uses half a second of CPU
// time per query, which is too much for tests that poll.
package rawadmin

import (
	"encoding/json"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// Admin is a connection with full caps.
type Admin struct{ ceph.Cluster }

// connected contains the open connections by cluster ID.
var (
	connecting sync.Mutex
	connected  = map[storage.ClusterID]Admin{}
)

// Of returns the shared connection to a cluster. The connection closes when the first test that requested it finishes, which is safe
// because parallel tests have separate clusters.
func Of(t testing.TB, c realceph.Cluster) Admin {
	t.Helper()
	connecting.Lock()
	defer connecting.Unlock()
	if a, ok := connected[c.Entry.ID]; ok {
		return a
	}
	keyring, err := os.ReadFile(config.Paths{Dir: c.Dir}.Keyring(config.Admin))
	if err != nil {
		t.Fatal(err)
	}
	key, err := config.ParseKeyring(keyring, config.Admin)
	if err != nil {
		t.Fatal(err)
	}
	dialer := native.NewDialer()
	cluster, err := dialer.Dial(t.Context(), ceph.Endpoint{Monitors: c.Entry.Monitors}, ceph.Credentials{User: "admin", Key: key})
	if err != nil {
		dialer.Close()
		t.Fatal(err)
	}
	t.Cleanup(func() {
		connecting.Lock()
		defer connecting.Unlock()
		delete(connected, c.Entry.ID)
		dialer.Close()
	})
	connected[c.Entry.ID] = Admin{cluster}
	return connected[c.Entry.ID]
}

// Ask decodes the response to a command without arguments, such as "osd dump".
func (a Admin) Ask(t testing.TB, into any, command string) {
	t.Helper()
	send := a.Mon
	if strings.HasPrefix(command, "pg ") || command == "osd perf" { // the manager serves these
		send = a.Mgr
	}
	out, err := send(t.Context(), map[string]any{"prefix": command}, nil)
	if err == nil {
		err = json.Unmarshal(out, into)
	}
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// Settle waits until all PGs are active, clean and not remapped.
func (a Admin) Settle(t testing.TB) {
	t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(500 * time.Millisecond) {
		busy := a.busy(t)
		if busy == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the PGs do not become clean: %s", busy)
		}
	}
}

// busy lists the states of the PGs that have not settled.
func (a Admin) busy(t testing.TB) string {
	t.Helper()
	var stat struct {
		Summary struct {
			States []struct {
				Name string `json:"name"`
			} `json:"num_pg_by_state"`
		} `json:"pg_summary"`
	}
	a.Ask(t, &stat, "pg stat")
	var busy []string
	for _, s := range stat.Summary.States {
		if !strings.HasPrefix(s.Name, "active+clean") || strings.Contains(s.Name, "remapped") {
			busy = append(busy, s.Name)
		}
	}
	if len(stat.Summary.States) == 0 {
		busy = append(busy, "none is known")
	}
	return strings.Join(busy, ", ")
}
