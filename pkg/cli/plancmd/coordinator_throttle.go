package plancmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// throttleView is the JSON output for the throttle.
type throttleView struct {
	Backfills uint32 `json:"backfills_per_osd"`
	Bytes     uint64 `json:"bytes_per_second"`
	Latency   int64  `json:"commit_latency_milliseconds"`
}

// CoordinatorThrottleCommand returns `holdfast coordinator throttle`.
func CoordinatorThrottleCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "throttle", Short: "Show or set the limits for moving data", Args: cobra.NoArgs,
		Long: "Without flags, the command shows the limits. A new limit applies at once, also to running plans. " +
			"PGs that are already moving are not stopped, because Ceph moves a PG as a whole; no further PG starts until the limits allow it.",
		Example: "  holdfast coordinator throttle --rate 50MB/s --latency 30ms",
		RunE:    runThrottle,
	}
	flags := cmd.Flags()
	flags.Uint32("backfills", 0, "how many PGs may move to or from one OSD at a time (0: no limit)")
	flags.String("rate", "0", "how much data may move per second, such as 50MB/s (0: no limit)")
	flags.Duration("latency", 0,
		"start no further PG moves while any OSD's commit latency exceeds this value, such as 30ms (0: no limit)")
	console.AddOutputFlag(cmd)
	return cmd
}

func runThrottle(cmd *cobra.Command, _ []string) error {
	return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		m, err := coordinatorapi.Call(ctx, c,
			func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Throttle, error) {
				return api.GetThrottle(ctx, &v1.GetThrottleRequest{}, o...)
			})
		if err != nil {
			return err
		}
		changed, err := changeThrottle(cmd, m)
		if err != nil {
			return err
		}
		if changed {
			m, err = coordinatorapi.Call(ctx, c,
				func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Throttle, error) {
					return api.SetThrottle(ctx, m, o...)
				})
			if err != nil {
				return err
			}
		}
		v := throttleView{m.GetBackfillsPerOsd(), m.GetBytesPerSecond(), m.GetCommitLatency().AsDuration().Milliseconds()}
		return console.Emit(cmd, v, nil, func(out io.Writer) {
			fmt.Fprintf(out, "backfills per OSD %s\nrate              %s\ncommit latency    %s\n",
				limitText(v.Backfills > 0, fmt.Sprint(v.Backfills)), limitText(v.Bytes > 0, storage.Bytes(v.Bytes).String()+"/s"),
				limitText(v.Latency > 0, (time.Duration(v.Latency)*time.Millisecond).String()))
		})
	})
}

func limitText(set bool, text string) string {
	if !set {
		return "no limit"
	}
	return "at most " + text
}

// changeThrottle applies the flags to m, and reports whether any was set.
func changeThrottle(cmd *cobra.Command, m *v1.Throttle) (changed bool, err error) {
	flags := cmd.Flags()
	if flags.Changed("backfills") {
		m.BackfillsPerOsd, _ = flags.GetUint32("backfills")
		changed = true
	}
	if flags.Changed("rate") {
		text, _ := flags.GetString("rate")
		size, err := console.ParseLimit(text)
		if err != nil {
			return false, fmt.Errorf("--rate: %w", err)
		}
		m.BytesPerSecond, changed = uint64(size), true
	}
	if flags.Changed("latency") {
		latency, _ := flags.GetDuration("latency")
		m.CommitLatency, changed = durationpb.New(latency), true
	}
	return changed, nil
}
