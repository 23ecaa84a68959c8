package coordinator_test

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestMixedCoordinators upgrades three released coordinators one at a time. The harness fails the test if a member exits.
func TestMixedCoordinators(t *testing.T) {
	tier.Long(t)
	old := released.ProgramsOf(t, released.Latest)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	c := start(t, 3, nil)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, c.logs())
		}
	}
	c.programs = map[string]string{"c1": old, "c2": old, "c3": old}
	for _, name := range c.names {
		c.end(name, syscall.SIGTERM)
		must(os.RemoveAll(c.data[name]))
	}
	for _, name := range c.names {
		c.run(name)
	}
	client := c.client(c.open("admin"))
	must(set(ctx, client, "a", 1))
	upgrade := func(name string) {
		c.end(name, syscall.SIGTERM)
		delete(c.programs, name)
		c.run(name)
	}
	awaitVersion := func(want string) {
		t.Helper()
		must(wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
			got, _ := client.ClusterVersion(ctx) // a leader may be missing
			return fmt.Sprint(got.Version, got.Behind) == want, nil
		}))
	}
	upgrade("c1")
	upgrade("c2")
	c.end("c3", syscall.SIGTERM)
	leader := c.leader(client, "c3") // before the released member can win the election
	c.run("c3")
	awaitVersion("5 [{coordinator c3 5}]")

	// The released member gets the entries of a current leader, and is needed for the quorum.
	follower := map[string]string{"c1": "c2", "c2": "c1"}[leader]
	c.end(follower, syscall.SIGTERM)
	must(set(ctx, client, "a", 2))
	c.run(follower)

	upgrade("c3")
	awaitVersion("6 []")
	must(set(ctx, client, "b", 3))
	values, err := get(ctx, client)
	must(err)
	if values["a"] != 2 || values["b"] != 3 {
		t.Errorf("after the upgrade the policies are %v", values)
	}
}
