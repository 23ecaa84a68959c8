package clustercmd

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/bench"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// BenchCommand returns `holdfast bench`.
func BenchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "bench", Short: "Measure how fast a volume on this machine is, and find a slow disk",
		Long: "The command runs five tests on a temporary rbd volume: sequential and random writes and reads, and synced writes. That takes " +
			"about a minute, and slows down other users of the cluster. It names an OSD that is much slower than the others of its device " +
			"class.\n\nThe volume takes a tenth of the free space, and at most 16 GiB. It is removed even if the command is killed. " +
			"The command refuses to run on a nearly full cluster.",
		Example: "  holdfast bench\n  holdfast bench --duration 1m -o json",
		Args:    cobra.NoArgs, RunE: runBench,
	}
	cmd.Flags().Duration("duration", 10*time.Second, "duration of each test, from 1s to 10m")
	cmd.Flags().Bool("dry-run", false, "only check the cluster, and show the size of the temporary volume")
	console.AddOutputFlag(cmd)
	return cmd
}

func runBench(cmd *cobra.Command, _ []string) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	duration, _ := cmd.Flags().GetDuration("duration")
	if duration < time.Second || duration > 10*time.Minute {
		return fault.New(fault.Invalid, "--duration %s is not between 1s and 10m", duration)
	}
	if format, _ := cmd.Flags().GetString("output"); format != "json" && format != "yaml" { // report a typing error before the tests
		if err := console.Emit(cmd, nil, nil, func(io.Writer) {}); err != nil {
			return err
		}
	}
	status, err := runningStatus(cmd, dir)
	if err != nil {
		return err
	}
	size, err := bench.VolumeSize(status)
	if err != nil {
		return err
	}
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun {
		planned := bench.Result{VolumeSize: size, Health: status.Health, Tests: []bench.Measurement{}, OSDs: []bench.OSDLatency{}}
		return console.Emit(cmd, planned, nil, func(w io.Writer) {
			fmt.Fprintf(w, "+ temporary volume of %s (dry run: nothing was created)\n",
				size)
		})
	}
	show := console.NewProgress(cmd.ErrOrStderr())
	b := bench.Benchmark{Dir: dir, Ceph: bench.CephProgram{Dir: dir}, Size: size, Duration: duration, Progress: show.Event}
	result, err := b.Run(cmd.Context())
	show.Close()
	if err != nil {
		return err
	}
	result.Health = status.Health
	return console.Emit(cmd, result, nil, func(w io.Writer) { printBench(w, result, console.Self(cmd)) })
}

// runningStatus returns the status of a running cluster that can mount volumes on this machine.
func runningStatus(cmd *cobra.Command, dir string) (*statusapi.Status, error) {
	if id, err := config.ReadIdentity(dir); err != nil {
		return nil, err
	} else if !id.CSI {
		return nil, fault.New(fault.Precondition, "the benchmark needs a volume, but this machine was set up with --no-csi")
	}
	return supervisorapi.NewClient(dir).Status(cmd.Context())
}

func printBench(w io.Writer, r bench.Result, program string) {
	milliseconds := func(seconds float64) string { return fmt.Sprintf("%.1f ms", seconds*1000) }
	t := &console.Table{Header: []string{"TEST", "BLOCK", "PARALLEL", "MiB/s", "IOPS", "MEDIAN", "99 %"}}
	for _, m := range r.Tests {
		t.Rows = append(t.Rows, []string{
			m.Name, m.BlockSize.String(), strconv.Itoa(m.Parallel), fmt.Sprintf("%.1f", m.BytesPerSecond/float64(storage.MiB)),
			fmt.Sprintf("%.0f", m.IOPS), milliseconds(m.MedianLatency), milliseconds(m.P99Latency),
		})
	}
	_ = t.Print(w, "") // like the lines below, it has no other place to report a failure
	fmt.Fprintf(w, "\nThe tests used %s of data. Reads of more data than the OSDs can cache may be slower.\n", r.Written)
	if r.Health != health.OK {
		fmt.Fprintf(w, "The cluster had %s, which may lower the figures: see `%s status`.\n", r.Health, program)
	}
	verdict := "No OSD is much slower than the others of its device class.\n"
	if r.OSDsUnknown != "" {
		verdict = "It is unknown whether an OSD is slow: " + r.OSDsUnknown + "\n"
	}
	for _, osd := range r.OSDs {
		if osd.IsSlow {
			verdict = ""
			fmt.Fprintf(w, "osd.%d on %s is slow: a write takes %s, and %s on the other OSDs of class %s. "+
				"Check its disk with `%s disks list` there.\n", osd.ID, osd.Host,
				milliseconds(osd.Latency), milliseconds(*osd.Others), osd.Class, program)
		}
	}
	fmt.Fprint(w, verdict)
}
