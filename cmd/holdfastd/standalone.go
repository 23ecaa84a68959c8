package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// standaloneFlags are the options that `holdfast up` passes to the supervisor.
type standaloneFlags struct {
	options                installation.Options
	osdSize                string
	csi, agent             bool
	s3, encryptNetwork     bool
	encrypt                bool
	progressFD             int
	clientFD, clientKeysFD int
	joinFD                 int
	request                supervisorapi.DownRequest
}

func standaloneCommand() *cobra.Command {
	var f standaloneFlags
	cmd := &cobra.Command{
		Use:   "standalone",
		Short: "Supervise the cluster of this machine; \"holdfast up\" starts this process",
		Long: "The supervisor starts the cluster in --data-dir and restarts daemons that exit. If the supervisor itself exits, the daemons " +
			"keep running, and the next supervisor manages them. `holdfast down` stops the daemons. On SIGUSR2, the supervisor re-executes its " +
			"program file, for example after an upgrade.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.options.DataDir, "data-dir", "/var/lib/holdfast", "directory of the cluster")
	flags.IntVar(&f.options.OSDs, "osds", 0, "number of OSDs of a new cluster")
	flags.StringVar(&f.osdSize, "osd-size", "", "size of each OSD's file")
	flags.StringArrayVar(&f.options.Disks, "disk", nil, "blank disk to use instead of a file, given by its ID from \"holdfast disks list\", "+
		"WWN, serial number, or name in /dev/disk/by-id or /dev/disk/by-path; can be repeated")
	flags.BoolVar(&f.encrypt, "encrypt", false, "encrypt the disks of --disk (LUKS2); the monitors store the keys")
	flags.IntVar(&f.options.Mons, "mons", 0, "number of monitors of a new cluster")
	flags.IntVar(&f.options.Coordinators, "coordinators", 0, "number of coordinators of a new cluster")
	flags.StringVar(&f.options.Listen, "listen", "", "HOST:PORT for metrics and health checks; if HOST is not a loopback address, "+
		"clients need a certificate of role viewer, admin, operator or coordinator")
	flags.StringVar(&f.options.CephAddr, "ceph-addr", "", "IP address of Ceph's daemons")
	flags.BoolVar(&f.encryptNetwork, "encrypt-network", true, "let a new cluster encrypt the traffic that leaves this machine")
	flags.StringVar(&f.options.Memory, "memory", "", `memory for Ceph's daemons on this machine, or "auto"`)
	flags.IntVar(&f.options.PortBase, "port-base", 0, "first TCP port of the range that a new cluster uses")
	flags.BoolVar(&f.csi, "csi", true, "run the CSI services")
	flags.BoolVar(&f.agent, "agent", true,
		"run the agent (which creates and starts OSDs and storage stacks), unless one is already running for the data directory")
	flags.BoolVar(&f.s3, "s3", false, "run the S3 gateway")
	flags.StringVar(&f.options.S3.Listen, "s3-listen", "", "IP:PORT of the S3 gateway")
	flags.StringVar(&f.options.S3.Certificate, "s3-certificate", "", "PEM file with the certificate and key of the S3 gateway")
	flags.IntVar(&f.progressFD, "progress-fd", 0, "file descriptor for progress reports; if it is set, then logs go to --data-dir")
	flags.IntVar(&f.clientFD, "client-fd", 0, "file descriptor of a client file to import; the supervisor then runs only the CSI services")
	flags.IntVar(&f.clientKeysFD, "client-keys-fd", 0, "with --client-fd: file descriptor of a key export to import")
	flags.IntVar(&f.joinFD, "join-fd", 0, "file descriptor of a token from \"holdfast invite\"; the machine then joins that cluster")
	flags.StringVar(&f.options.Join.Name, "name", "", "with --join-fd: name of this machine (default: the host name)")
	flags.BoolVar(&f.options.Join.NoMonitor, "no-monitor", false, "with --join-fd: never run a monitor on this machine")
	flags.BoolVar(&f.options.Resume, "resume", false, "only replace a supervisor that has died; fail if the cluster has been stopped")
	flags.BoolVar(&f.options.Stop, "stop", false, "stop the daemons of a cluster that has no supervisor, and exit")
	flags.BoolVar(&f.request.Force, "force", false, "with --stop: stop even while volumes are mounted")
	flags.BoolVar(&f.request.Wipe, "wipe", false, "with --stop: remove the cluster and all its data")
	return cmd
}

func (f *standaloneFlags) run(cmd *cobra.Command) error {
	report := func(supervisorapi.Event) error { return nil }
	if f.progressFD > 0 {
		unix.CloseOnExec(f.progressFD)
		pipe := os.NewFile(uintptr(f.progressFD), "progress")
		defer pipe.Close()
		encoder := json.NewEncoder(pipe)
		report = func(e supervisorapi.Event) error { return encoder.Encode(e) }
	}
	again, stop := signal.NotifyContext(cmd.Context(), unix.SIGUSR2)
	defer stop()
	err := f.supervise(again, cmd, report)
	if err == nil && again.Err() != nil && cmd.Context().Err() == nil {
		err = reexec()
	}
	if err != nil {
		_ = report(supervisorapi.Event{State: supervisorapi.EventFail, Text: err.Error(), Locked: supervisor.IsLocked(err)})
	}
	return err
}

// reexec re-executes the program file, which may have been replaced. The process keeps its PID and its systemd unit. The daemons keep
// running, and the new supervisor adopts them.
func reexec() error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the path of this executable: %w", err)
	}
	args := slices.Clone(os.Args)
	// These descriptors were used once and are closed. Standard error already goes to the log. The address and the memory limit are
	// stored, and may have changed since.
	for _, flag := range []string{"--progress-fd", "--client-fd", "--client-keys-fd", "--join-fd", "--ceph-addr", "--memory"} {
		if i := slices.Index(args, flag); i > 0 {
			args = slices.Delete(args, i, i+2)
		}
	}
	return fmt.Errorf("re-execute %s: %w", program, unix.Exec(program, args, os.Environ()))
}

func (f *standaloneFlags) supervise(ctx context.Context, cmd *cobra.Command, report func(supervisorapi.Event) error) error {
	if err := needsCeph(); err != nil {
		return err
	}
	tools, closeTools, err := f.tools(cmd)
	if err != nil {
		return err
	}
	defer closeTools()
	s, err := f.open(ctx, tools)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	if f.progressFD > 0 {
		if err := logTo(f.options.DataDir); err != nil {
			return err
		}
	}
	if f.options.Stop {
		return s.Stop(ctx, f.request, report)
	}
	return s.Run(ctx, report)
}

// open opens the directory. It closes the files to import before any child can inherit them.
func (f *standaloneFlags) open(ctx context.Context, tools installation.Tools) (*supervisor.Supervisor, error) {
	options := f.options
	for into, fd := range map[*io.Reader]int{
		&options.ClientFile: f.clientFD, &options.ClientKeys: f.clientKeysFD, &options.Join.Token: f.joinFD,
	} {
		if fd > 0 {
			file := os.NewFile(uintptr(fd), "import")
			defer file.Close()
			*into = file
		}
	}
	return supervisor.Open(ctx, options, tools)
}

func (f *standaloneFlags) tools(cmd *cobra.Command) (installation.Tools, func(), error) {
	if f.osdSize != "" {
		size, err := storage.ParseBytes(f.osdSize)
		if err != nil {
			return installation.Tools{}, nil, fmt.Errorf("--osd-size: %w", err)
		}
		f.options.OSDSize = size
	}
	if cmd.Flags().Changed("csi") {
		f.options.CSI = &f.csi
	}
	if cmd.Flags().Changed("agent") {
		f.options.Agent = &f.agent
	}
	if cmd.Flags().Changed("encrypt") {
		f.options.Encrypt = &f.encrypt
	}
	if cmd.Flags().Changed("encrypt-network") {
		f.options.EncryptNetwork = &f.encryptNetwork
	}
	if cmd.Flags().Changed("s3") {
		f.options.S3.On, f.options.S3.Off = f.s3, !f.s3
	}
	executable, err := os.Executable()
	if err != nil {
		return installation.Tools{}, nil, fmt.Errorf("find the path of this executable: %w", err)
	}
	format, _ := cmd.Flags().GetString("log-format")
	level, _ := cmd.Flags().GetString("log-level")
	log, err := logging.NewLogger(os.Stderr, format, level)
	if err != nil {
		return installation.Tools{}, nil, err
	}
	dialer := newDialer()
	tools := installation.Tools{Dialer: dialer, Runner: command.System{}, Log: log, Executable: executable}
	tools.RestartSignal = unix.SIGUSR2
	return tools, dialer.Close, nil
}

// logTo redirects this process's standard output and error, including crash stack traces, to the log file in dir.
func logTo(dir string) error {
	path := filepath.Join(config.Paths{Dir: dir}.Log(), "holdfastd.log")
	log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	defer log.Close()
	for _, fd := range []int{1, 2} {
		if err := unix.Dup3(int(log.Fd()), fd, 0); err != nil {
			return fmt.Errorf("redirect output to %s: %w", path, err)
		}
	}
	return nil
}
