// Package connect finds the data directory of a command, and calls the supervisor, the CSI services and the coordinators.
package connect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// quietProgressInterval is the pause between lines of progress if the output is not a terminal.
const quietProgressInterval = 30 * time.Second

// StreamSupervisor makes a long call, and shows its progress.
func StreamSupervisor[Request, Response any](
	cmd *cobra.Command, call jsonrpc.Stream[Request, Response], request Request,
) (Response, error) {
	show := console.NewProgress(cmd.ErrOrStderr())
	defer show.Close()
	var printed time.Time
	response, err := viaSupervisor(cmd, func(client *http.Client) (Response, error) {
		return call.Call(cmd.Context(), client, request, func(text string) {
			if show.Width > 0 {
				show.Replace(text)
			} else if time.Since(printed) > quietProgressInterval {
				printed = time.Now()
				fmt.Fprintln(cmd.ErrOrStderr(), text)
			}
		})
	})
	if err != nil && cmd.Context().Err() != nil {
		err = fault.New(fault.Aborted, "interrupted: the unfinished part is being removed, and the command can be repeated")
	}
	return response, err
}

// WithUpHint adds the next step to the error of a call to a supervisor that is not running.
func WithUpHint(cmd *cobra.Command, err error) error {
	if errors.Is(err, jsonrpc.ErrNotRunning) {
		return fmt.Errorf("%w: run `%s up` first", err, console.Self(cmd))
	}
	return err
}

// ClusterOnly makes a command and its subcommands refuse a client's data directory, unless they are told to work on another cluster.
func ClusterOnly(cmd *cobra.Command) *cobra.Command {
	for _, sub := range cmd.Commands() {
		ClusterOnly(sub)
	}
	run := cmd.RunE
	if run == nil {
		return cmd
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, kubernetes := console.NamespaceOf(cmd)
		dir, _ := DataDir(cmd) // the command itself reports a bad directory
		if id, _ := config.ReadIdentity(dir); id.Client != "" && !kubernetes && !cmd.Flags().Changed("endpoints") {
			return fault.New(fault.Precondition, "the data directory %s belongs to client %s, which can only use volumes: "+
				"run `%s` on the cluster's machine",
				dir, id.Client, cmd.CommandPath())
		}
		return run(cmd, args)
	}
	return cmd
}

// FSIDIn returns the FSID of the cluster in dir, or "".
func FSIDIn(dir string) string { return config.Paths{Dir: dir}.FSID() }

// CallSupervisor makes a call on the supervisor's socket.
func CallSupervisor[Request, Response any](
	cmd *cobra.Command, method jsonrpc.Method[Request, Response], request Request,
) (Response, error) {
	return viaSupervisor(cmd, func(client *http.Client) (Response, error) { return method.Call(cmd.Context(), client, request) })
}

func viaSupervisor[Response any](cmd *cobra.Command, call func(*http.Client) (Response, error)) (Response, error) {
	var none Response
	dir, err := DataDir(cmd)
	if err != nil {
		return none, err
	}
	if _, err := config.ReadIdentity(dir); err != nil {
		return none, err
	}
	response, err := call(jsonrpc.NewUnixClient(supervisorapi.Socket(dir)))
	switch {
	case errors.Is(err, fs.ErrPermission):
		err = fault.New(fault.Denied, "the supervisor's socket in %s is for root only: repeat the command with sudo", dir)
	case errors.Is(err, jsonrpc.ErrNoResponse) && cmd.Context().Err() == nil:
		err = fault.New(fault.Unavailable, "%w from the supervisor of %s: start it with `%s up`", jsonrpc.ErrNoResponse, dir, console.Self(cmd))
	}
	return response, err
}

// MemberName returns this machine's name if its cluster may span several machines, and otherwise "".
func MemberName(cmd *cobra.Command) string {
	dir, _ := DataDir(cmd) // the command itself reports a bad directory
	id, _ := config.ReadIdentity(dir)
	return id.Member
}

// DiskConfig returns the scanner configuration from the flags.
func DiskConfig(cmd *cobra.Command) disk.Config {
	root, _ := cmd.Flags().GetString("root")
	requests, _ := cmd.Flags().GetStringArray("device")
	images, _ := cmd.Flags().GetBool("images")
	dir, _ := cmd.Flags().GetString("data-dir")
	return disk.Config{Root: root, FSID: FSIDIn(dir), Asked: requests, Images: images}
}

const (
	// StatusWatchInterval is the pause between two readings of the status.
	StatusWatchInterval = 2 * time.Second
	// SupervisorTimeout limits a call that does not report progress.
	SupervisorTimeout = time.Minute
)

// CurrentStatus queries the supervisor. If none is running, it derives the status from the directory.
func CurrentStatus(ctx context.Context, dir string) (*statusapi.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, SupervisorTimeout)
	defer cancel()
	status, err := supervisorapi.NewClient(dir).Status(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, fault.New(fault.Unavailable, "the supervisor has not responded for %s, so the health is unknown: kill the process "+
			"`holdfastd standalone`, and run `holdfast up`; Ceph keeps running meanwhile", SupervisorTimeout)
	}
	if !errors.Is(err, fault.Unavailable) {
		return status, err
	}
	return supervisorapi.Offline(dir)
}

// DataDir returns the command's data directory.
func DataDir(cmd *cobra.Command) (string, error) {
	dir, err := cmd.Flags().GetString("data-dir")
	if err != nil {
		return "", fmt.Errorf("read --data-dir: %w", err)
	}
	if strings.TrimSpace(dir) == "" {
		return "", fault.New(fault.Invalid, "--data-dir is empty")
	}
	dir, err = pathid.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("resolve --data-dir: %w", err)
	}
	return datadir.Name(dir), nil
}
