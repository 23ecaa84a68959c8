package coordinator_test

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestMixedCoordinators runs a released coordinator with two current ones. The harness fails the test if a member exits.
func TestMixedCoordinators(t *testing.T) {
	tier.Long(t)
	program := filepath.Join(released.ProgramsOf(t, released.Second), "holdfastd")
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	c := start(t, 3, nil)
	client := c.client(c.open("admin"))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, c.logs())
		}
	}
	must(set(ctx, client, "a", 1))
	c.end("c3", syscall.SIGTERM)
	leader := c.leader(client, "c3") // before the released member can win the election
	old := &member{t: t, name: "c3", start: func() (*exec.Cmd, error) {
		cmd := exec.Command(program, "coordinator", "--certs", c.certs("c3"), "--dir", c.data["c3"], "--address", c.address["c3"])
		return cmd, cmd.Start()
	}}
	must(old.begin())
	c.running["c3"] = old

	// The released member gets the entries of a current leader, and is needed for the quorum.
	follower := map[string]string{"c1": "c2", "c2": "c1"}[leader]
	must(wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		_, _, err := client.LocalRoster(ctx, c.address["c3"])
		return errors.Is(err, fault.Unsupported), nil
	}))
	client = coordinatorapi.New(c.open("admin"), []string{c.address["c3"], c.address[follower], c.address[leader]})
	defer client.Close()
	roster := coordinatorapi.Roster{Revision: 1, Data: []byte(`{}`)}
	if err := client.SetRoster(ctx, 0, roster, ""); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "coordinator c3") {
		t.Fatalf("a roster with a released member: %v", err)
	}
	c.end(follower, syscall.SIGTERM)
	must(set(ctx, client, "a", 2))
	c.run(follower)

	c.end("c3", syscall.SIGTERM)
	c.run("c3")
	must(wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		err := client.SetRoster(ctx, 0, roster, "")
		if errors.Is(err, fault.Precondition) { // a member is still starting
			return false, nil
		}
		return true, err
	}))
	values, err := get(ctx, client)
	must(err)
	if values["a"] != 2 {
		t.Errorf("after the upgrade the policies are %v", values)
	}
}
