package kubectl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

type runner func(ctx context.Context, args []string) (string, error)

func (r runner) Run(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	out, err := r(ctx, cmd.Args[1:])
	return command.Result{Stdout: []byte(out)}, err
}

func TestThePodOfADeadNodeIsPassedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dead []string
		client := Client{Namespace: "ceph", Runner: runner(func(ctx context.Context, args []string) (string, error) {
			if args[0] == "exec" && slices.Contains(dead, args[1]) {
				<-ctx.Done()
				return "", ctx.Err()
			}
			return "a=Running,False b=Running,True c=Running,True d=Pending,False ", nil
		})}
		for _, want := range []string{"b", "c", "a"} {
			if pod, ready, err := client.MonitorPod(t.Context(), MonContainer); pod != want || ready != (want != "a") || err != nil {
				t.Errorf("without %q: %s, ready %t, %v; want %s", dead, pod, ready, err, want)
			}
			dead = append(dead, want)
		}
		if _, _, err := client.MonitorPod(t.Context(), MonContainer); !errors.Is(err, fault.Unavailable) {
			t.Errorf("without any pod: %v", err)
		}
	})
}

func TestTheOperatorRunsWhileItRenewsItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		for name, c := range map[string]struct {
			holder  string
			renewed func() time.Time
			runs    bool
		}{
			"renewed":               {"x", time.Now, true},
			"released":              {"", time.Now, false},
			"killed":                {"x", func() time.Time { return start.Add(-time.Minute) }, false},
			"its clock is behind":   {"x", func() time.Time { return time.Now().Add(-time.Hour) }, true},
			"killed, and far ahead": {"x", func() time.Time { return start.Add(time.Hour) }, false},
		} {
			client := Client{Runner: runner(func(context.Context, []string) (string, error) {
				return fmt.Sprintf(`{"spec": {"holderIdentity": %q, "renewTime": %q}}`, c.holder, c.renewed().Format(time.RFC3339Nano)), nil
			})}
			if runs, last, err := client.OperatorRuns(t.Context()); runs != c.runs || last.IsZero() || err != nil {
				t.Errorf("%s: %t, %s, %v", name, runs, last, err)
			}
		}
	})
}
