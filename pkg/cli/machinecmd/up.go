// Package machinecmd has the commands that start, stop, join, upgrade and rescue a machine, and those for its keys and clients.
package machinecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// upFlags lists the flags that are passed on to the supervisor. A flag is passed only if the user set it, so that an existing cluster keeps
// its settings. The help texts show the supervisor's defaults.
var upFlags = [...]struct{ name, value, usage string }{
	{"osds", "N", "number of OSDs, each on a sparse file (default 3)"},
	{"osd-size", "SIZE", "size of each OSD's file (default 4GiB)"},
	{"mons", "N", "number of monitors: 1, 3 or 5 (default 1)"},
	{"coordinators", "N", "number of coordinators: 1, 3 or 5 (default 1)"},
	{"listen", "HOST:PORT", "address for metrics and health checks (default: a free port of 127.0.0.1); if HOST is not a loopback address, " +
		"clients need a certificate; also works on a running cluster"},
	{"ceph-addr", "IP", "address on which Ceph's daemons listen (default 127.0.0.1); a new address moves a stopped cluster"},
	{"port-base", "PORT", "first TCP port of the range that the cluster uses (default: chosen automatically)"},
	{"memory", "SIZE", memoryUsage + "; also works on a running cluster"},
}

const encryptUsage = "encrypt the disks of --disk with LUKS2, which is not possible later"

const memoryUsage = "`SIZE` of the memory to which Ceph's daemons on this machine fit their caches (default \"auto\": about two thirds " +
	"of the machine's at most)"

// UpCommand returns `holdfast up`.
func UpCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Start the Ceph cluster on this machine, or create it",
		Long: "The cluster consists of Ceph's monitor, manager, OSDs and MDS, the CSI services for volumes, and a coordinator for plans. " +
			"All its files are in --data-dir. The first `up` creates the cluster; every later one starts the same cluster with the same data, " +
			"also after a crash, and mounts its volumes again. The flags of the first `up` are remembered, so you can leave them out later. " +
			"On a terminal, the first `up` offers the blank disks, unless --disk, --osds or --osd-size is set. In a script without " +
			"--disk, it creates a trial cluster in files." +
			"\n\nIn a cluster of several machines (see `holdfast invite`), the command starts this machine's part.",
		Example: `  holdfast up
  holdfast up --data-dir /srv/hf --osds 3 --osd-size 20GiB
  holdfast up --s3
  holdfast up --data-dir /srv/hf --disk /dev/disk/by-id/wwn-0x5000c500a1b2c3d4`,
		Args: cobra.NoArgs,
		RunE: runUp,
	}
	for _, f := range upFlags {
		cmd.Flags().String(f.name, "", f.usage)
		cmd.Flags().Lookup(f.name).DefValue = ""
	}
	cmd.Flags().StringArray("disk", nil, "use this blank disk instead of a file: its ID in \"holdfast disks list\", WWN, serial number, "+
		"name in /dev/disk/by-id or /dev/disk/by-path, or a loop device such as /dev/loop0; can be repeated")
	cmd.Flags().Bool("encrypt", false, encryptUsage+"; without this flag, the first start prompts on a terminal")
	cmd.Flags().Bool("encrypt-network", true, "let a new cluster encrypt Ceph's traffic with other machines; --encrypt-network=false is "+
		"faster on a network that you trust")
	cmd.Flags().Bool("no-csi", false, "run only Ceph, without the CSI services")
	cmd.Flags().Bool("s3", false,
		`also run an S3 gateway (can be added to a running cluster); create users and buckets with "holdfast bucket"`)
	cmd.Flags().String("s3-listen", "",
		"`IP:PORT` of the S3 gateway (default: a free port of 127.0.0.1); it uses TLS if other machines can reach it")
	cmd.Flags().String("s3-certificate", "", "PEM `file` with the certificate and key of the S3 gateway (default with TLS: "+
		"a certificate from the cluster's own CA); \"none\" returns to the default")
	cmd.Flags().Bool("agent", true,
		"run the agent (which creates and starts OSDs and storage stacks), unless one already manages --data-dir; --agent=false is remembered "+
			"for later runs")
	return cmd
}

func runUp(cmd *cobra.Command, _ []string) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	if err := offerDisks(cmd, dir); err != nil {
		return err
	}
	show, unit := console.NewProgress(cmd.ErrOrStderr()), needsUnit(cmd.Context(), dir)
	status, err := supervisorapi.NewClient(dir).Status(cmd.Context())
	address, _ := cmd.Flags().GetString("ceph-addr")
	switch {
	case err == nil && status.State != statusapi.StateStopping && address != "" && address != supervisorapi.CephAddress(dir):
		err = fault.New(fault.Busy, "the address of a running cluster cannot change: run `%s down`, then repeat this command", console.Self(cmd))
	case err == nil && status.State == statusapi.StateUp:
		fmt.Fprintf(cmd.ErrOrStderr(), "already up: %s in %s\n", status.Health, dir)
		s3 := s3Flags(cmd)
		if s3 != (supervisorapi.Gateway{}) {
			err = supervisorapi.NewClient(dir).SetGateway(cmd.Context(), s3)
		}
		applied := len(baseArgs(dir)) + len(s3Args(s3))
		if cmd.Flags().Changed("memory") {
			applied, err = applied+2, errors.Join(err, limitMemory(cmd, dir))
		}
		if listen, _ := cmd.Flags().GetString("listen"); cmd.Flags().Changed("listen") {
			_, moved := connect.CallSupervisor(cmd, machineapi.MoveMetrics, listen)
			applied, err = applied+2, errors.Join(err, moved)
		}
		if len(upArgs(cmd, dir)) > applied {
			fmt.Fprintln(cmd.ErrOrStderr(), "note:", whyFlagsAreIgnored(cmd))
		}
	case err == nil && status.State == statusapi.StateStopping:
		if err = supervisorapi.AwaitEnd(cmd.Context(), dir); err == nil {
			err = startCluster(cmd, dir, unit, show.Event)
		}
	case err == nil:
		if err = limitMemory(cmd, dir); err == nil {
			err = supervisorapi.NewClient(dir).Follow(cmd.Context(), show.Event)
		}
	case errors.Is(err, fault.Unavailable):
		err = startCluster(cmd, dir, unit, show.Event)
	}
	show.Close()
	return endUp(cmd, dir, unit, err)
}

// whyFlagsAreIgnored explains the flags that `up` cannot apply to a running cluster. It proposes no restart that would not help.
func whyFlagsAreIgnored(cmd *cobra.Command) string {
	for _, name := range []string{"disk", "encrypt", "osds", "osd-size", "mons"} {
		if cmd.Flags().Changed(name) {
			return fmt.Sprintf("--%s only applies when a cluster is created. To add a disk, run `%s osd prepare DISK`", name, console.Self(cmd))
		}
	}
	if cmd.Flags().Changed("encrypt-network") {
		return fmt.Sprintf("--encrypt-network only applies when a cluster is created. To change it, see `%s network encrypt --help`",
			console.Self(cmd))
	}
	if cmd.Flags().Changed("coordinators") {
		return "--coordinators only applies when a cluster is created. Machines that join get coordinators automatically"
	}
	return fmt.Sprintf("these flags have no effect on a running cluster: run `%s down` first", console.Self(cmd))
}

// limitMemory applies --memory, if it is set, to a machine whose supervisor runs. The supervisor notices the change.
func limitMemory(cmd *cobra.Command, dir string) error {
	if !cmd.Flags().Changed("memory") {
		return nil
	}
	if id, _ := config.ReadIdentity(dir); id.Client != "" {
		return fault.New(fault.Invalid, "--memory limits Ceph's daemons, and a client runs none")
	}
	w, limit := cmd.ErrOrStderr(), cmd.Flags().Lookup("memory").Value.String()
	if err := sizing.CheckLimit(limit); err != nil {
		return err
	}
	wasLow := sizing.Read(config.Paths{Dir: dir}).WhySmallCaches() != ""
	if err := sizing.SaveLimit(dir, limit); err != nil {
		return err
	}
	switch now := sizing.Read(config.Paths{Dir: dir}); {
	case len(now.Disks) == 0:
		fmt.Fprintln(w, "note: the limit is stored, but OSDs in files always have small caches")
	case now.WhySmallCaches() != "":
		fmt.Fprintf(w, "note: %s. An OSD gets small caches at its next start, and may use %s until then\n",
			now.WhySmallCaches(), sizing.MinOSDMemory)
	default:
		fmt.Fprintf(w, "each OSD on a disk may use %s, unless you have set osd_memory_target\n", now.Memory.Cache(config.OSD))
		if wasLow {
			fmt.Fprintf(w, "note: an OSD that has started with small caches keeps them until it restarts; `%s status` lists those\n",
				console.Self(cmd))
		}
	}
	return nil
}

// endUp activates the systemd unit if there is one, and reports the outcome of a start.
func endUp(cmd *cobra.Command, dir string, unit bool, err error) error {
	if unit && (err == nil || isSupervised(cmd.Context(), dir)) { // after a failure, the supervisor may still be retrying
		switchUnit(cmd.Context(), "start", cmd.ErrOrStderr())
	}
	if err != nil {
		return err
	}
	return finishUp(cmd, dir)
}

func isSupervised(ctx context.Context, dir string) bool {
	_, err := supervisorapi.NewClient(dir).Status(ctx)
	return err == nil
}

// finishUp prints the cluster's state and the next steps.
func finishUp(cmd *cobra.Command, dir string) error {
	status, err := supervisorapi.NewClient(dir).Status(cmd.Context())
	if err != nil {
		return fmt.Errorf("read the status: %w", err)
	}
	printStarted(cmd.ErrOrStderr(), status, dir, console.Self(cmd))
	return nil
}

// printStarted prints the summary of `up`. program is the start of the commands that it suggests.
func printStarted(w io.Writer, status *statusapi.Status, dir, program string) {
	if status.Client != "" {
		fmt.Fprintf(w, "%s  client %s of cluster %s, %s\n", status.Health, status.Client, status.FSID, dir)
	} else {
		fmt.Fprintf(w, "%s  %d of %d OSDs up, %s\n", status.Health, status.OSDs.Up, status.OSDs.Total, dir)
		fmt.Fprintf(w, "ceph:    export CEPH_CONF=%s\n", shell.Quote(status.CephConf))
	}
	for _, c := range status.Checks {
		if c.Severity != health.Info {
			fmt.Fprintf(w, "problem: %s (%s)\n", c.Message, c.Code)
		}
	}
	if m := status.Machines; m != nil {
		fmt.Fprintf(w, "machines: %s\n", m.Summary)
		for _, j := range status.Verdict.Jobs {
			fmt.Fprintf(w, "job:     %s\n", j.Text)
			if j.Phase.Moves() {
				fmt.Fprintf(w, "         it continues in the background; `%s plan watch %s` waits for its end\n", program, shell.Quote(j.Plan))
			}
		}
		if status.Verdict.Next != "" {
			fmt.Fprintf(w, "do now:  %s\n", status.Verdict.Next)
		}
	}
	fmt.Fprintf(w, "metrics: %s\n", status.MetricsURL)
	if status.S3 != nil {
		fmt.Fprintf(w, "S3:      %s; `%s bucket user create NAME` creates a user\n", status.S3.URL, program)
	}
	fmt.Fprintf(w, "next:    %[1]s volume create --help; %[1]s status; %[1]s down\n", program)
}

func baseArgs(dir string) []string { return []string{"standalone", "--data-dir", dir} }

// upArgs returns the supervisor's arguments.
func upArgs(cmd *cobra.Command, dir string) []string {
	args := baseArgs(dir)
	for _, f := range upFlags {
		if value, _ := cmd.Flags().GetString(f.name); cmd.Flags().Changed(f.name) {
			args = append(args, "--"+f.name, value)
		}
	}
	disks, _ := cmd.Flags().GetStringArray("disk")
	for _, disk := range disks {
		args = append(args, "--disk", disk)
	}
	if no, _ := cmd.Flags().GetBool("no-csi"); cmd.Flags().Changed("no-csi") {
		args = append(args, "--csi="+strconv.FormatBool(!no))
	}
	args = append(args, s3Args(s3Flags(cmd))...)
	for _, name := range []string{"agent", "encrypt", "encrypt-network"} {
		if on, _ := cmd.Flags().GetBool(name); cmd.Flags().Changed(name) {
			args = append(args, "--"+name+"="+strconv.FormatBool(on))
		}
	}
	return args
}

// s3Flags returns the S3 gateway settings from the flags. Setting the gateway's address or certificate also enables the gateway.
func s3Flags(cmd *cobra.Command) (g supervisorapi.Gateway) {
	on, _ := cmd.Flags().GetBool("s3")
	g.Listen, _ = cmd.Flags().GetString("s3-listen")
	g.Certificate, _ = cmd.Flags().GetString("s3-certificate")
	if g.Certificate != "" && g.Certificate != supervisorapi.NoCertificate {
		// Abs fails only without a working directory, and in that case the file cannot be found either.
		g.Certificate, _ = pathid.Abs(g.Certificate)
	}
	g.Off = cmd.Flags().Changed("s3") && !on
	g.On = !g.Off && (on || g.Listen != "" || g.Certificate != "")
	return g
}

// s3Args returns the supervisor's arguments for the gateway.
func s3Args(g supervisorapi.Gateway) (args []string) {
	if g.On || g.Off {
		args = append(args, "--s3="+strconv.FormatBool(g.On))
	}
	if g.Listen != "" {
		args = append(args, "--s3-listen", g.Listen)
	}
	if g.Certificate != "" {
		args = append(args, "--s3-certificate", g.Certificate)
	}
	return args
}

// startSupervisor starts holdfastd in its own session, and forwards its progress until it is ready or fails. The process inherits
// the files from descriptor 4 on.
func startSupervisor(ctx context.Context, args []string, scoped bool, progress func(supervisorapi.Event), files ...*os.File) error {
	program, err := findDaemon()
	if err != nil {
		return err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("create a pipe: %w", err)
	}
	defer read.Close()
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", os.DevNull, err)
	}
	defer null.Close()
	supervisor := command.Cmd{Name: program, Args: append(args, "--progress-fd", "3")}
	if scoped {
		supervisor = inScope(ctx, supervisor)
	}
	process, err := command.Start(supervisor, null, append([]*os.File{write}, files...)...)
	write.Close()
	if err != nil {
		return err
	}
	go func() { _, _ = process.Wait() }() // the watchdog outlives its supervisors, and must not keep zombies; stops with this process
	// An interrupt only stops watching the supervisor. Running `up` again resumes watching.
	stop := context.AfterFunc(ctx, func() { read.Close() })
	defer stop()
	err = supervisorapi.ReadEvents(read, progress)
	if ctx.Err() != nil {
		return fmt.Errorf("interrupted, but the cluster is still starting in the background; run `holdfast up` to follow its progress, "+
			"or `holdfast down` to stop it: %w",
			ctx.Err())
	}
	return err
}

// findDaemon looks for holdfastd in this program's directory, then in PATH.
func findDaemon() (string, error) {
	if self, err := os.Executable(); err == nil {
		if resolved, err := filepath.EvalSymlinks(self); err == nil {
			self = resolved
		}
		beside := filepath.Join(filepath.Dir(self), "holdfastd")
		if info, err := os.Stat(beside); err == nil && info.Mode().IsRegular() {
			return beside, nil
		}
	}
	path, err := exec.LookPath("holdfastd")
	if err != nil {
		return "", fault.New(fault.NotFound,
			"holdfastd is neither in this program's directory nor in PATH: build it with `make build`, or install it")
	}
	return filepath.Abs(path)
}
