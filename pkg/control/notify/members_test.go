package notify

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands/commandstest"
)

// members is a cluster in which m2 sends for the machines that are down.
type members struct {
	t          *testing.T
	keys       commandstest.Store
	all        map[string]*Shared
	down, gone []string
}

func newMembers(t *testing.T) *members {
	t.Helper()
	c := &members{t: t, keys: commandstest.Store{}, all: map[string]*Shared{}}
	for _, name := range []string{"m1", "m2", "m3"} {
		c.install(name)
	}
	c.add("m1", "phone", Ntfy, "https://example.org/ann")
	c.add("m1", "alive", Heartbeat, "https://example.org/m1")
	c.add("m1", "relay", JSON, "http://127.0.0.1:1/")
	c.add("m1", "both", Slack, "https://example.org/chat")
	c.add("m3", "chat", Slack, "https://example.org/chat")
	c.add("m2", "phone", Ntfy, "https://example.org/joe")
	return c
}

func (c *members) install(name string) {
	directory := Directory{DataDir: c.t.TempDir(), Site: testSite()}
	c.all[name] = &Shared{Directory: directory, Machine: name, Down: func(context.Context) ([]string, bool) {
		return c.down, name == "m2"
	}}
}

func (c *members) add(machine, name string, kind Type, url string) {
	c.t.Helper()
	target := Target{Name: name, Settings: Settings{Type: kind}, URL: storage.NewSecret(url)}
	content := []byte(`{"type": "` + string(kind) + `", "url": "` + url + `"}`)
	if err := errors.Join(target.Validate(), c.all[machine].writeTarget(name, content)); err != nil {
		c.t.Fatal(err)
	}
}

// expect lets the machines that are up exchange their targets, and checks to which targets one of them sends.
func (c *members) expect(machine, want string) {
	c.t.Helper()
	for _, name := range slices.Repeat([]string{"m1", "m2", "m3"}, 2) {
		isGone := func(other string) bool { return name == "m2" && slices.Contains(c.gone, other) }
		if !slices.Contains(c.down, name) && !slices.Contains(c.gone, name) {
			if err := c.all[name].Exchange(c.t.Context(), c.keys, isGone); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	targets, err := c.all[machine].Targets(c.t.Context())
	var names []string
	for _, t := range targets {
		names = append(names, t.Name)
	}
	if got := strings.Join(slices.Sorted(slices.Values(names)), " "); got != want || err != nil {
		c.t.Errorf("%s sends to %q, want %q: %v", machine, got, want, err)
	}
}

func TestOneMemberSendsForAMachineThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMembers(t)
		c.expect("m2", "phone")
		c.down = []string{"m1"}
		c.expect("m2", "phone phone-2")
		c.expect("m3", "chat")
		c.down = nil
		c.expect("m2", "phone phone-2")
		time.Sleep(handBack + time.Second)
		c.expect("m2", "phone")
	})
}

func TestTargetsSurviveTheirMachine(t *testing.T) {
	c := newMembers(t)
	c.expect("m1", "alive both phone relay")
	if _, err := c.all["m1"].Remove(t.Context(), "both", false); err != nil {
		t.Fatal(err)
	}
	c.expect("m1", "alive phone relay")
	c.install("m1")
	c.expect("m1", "alive phone relay")
	c.gone = []string{"m1"}
	c.expect("m2", "phone phone-2")
	if others := c.all["m3"].OfOtherMachines(); len(others) != 1 || len(others["m2"]) != 2 {
		t.Errorf("m3 knows %v", others)
	}
	c.gone = nil
	c.install("m1")
	c.expect("m1", "alive relay")
}
