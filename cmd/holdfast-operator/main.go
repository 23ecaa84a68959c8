//go:build cgo && ceph_preview

// Command holdfast-operator is executed by `holdfastd operator`. It is a separate program because Kubernetes' libraries would double the
// memory of every other role. It is also the program of the Jobs that back up and restore claims.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator"
)

// version is set by the linker.
var version = "dev"

// gcPercent trades a little CPU time for memory. Most of the heap never changes: the tables of Kubernetes' types.
const gcPercent = 20

func main() { os.Exit(program()) }

func program() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 1
	}
	return 0
}

// run parses the flags that `holdfastd operator` passes on, and runs the operator.
func run(ctx context.Context) (err error) {
	if len(os.Args) == 3 && os.Args[1] == operator.BackupJobCommand {
		return operator.RunBackupJob(ctx, os.Args[2], slog.New(slog.NewTextHandler(os.Stderr, nil)))
	}
	debug.SetGCPercent(gcPercent)
	o := operator.Config{Runner: command.System{}}
	var format, level string
	flag.StringVar(&o.Namespace, "namespace", "", "namespace of the clusters")
	flag.StringVar(&o.Pod, "pod", "", "name of the operator's own pod")
	flag.StringVar(&o.Image, "image", "", "container image for all daemons")
	flag.StringVar(&o.Kubelet, "kubelet-dir", "", "kubelet's root directory on the nodes")
	flag.StringVar(&o.Devices, "devices", "", "for tests: loop devices to treat as node disks, such as NODE=/dev/loop7,...")
	flag.StringVar(&format, "log-format", "text", "log format")
	flag.StringVar(&level, "log-level", "info", "log level")
	flag.Parse()
	if o.Log, err = logging.NewLogger(os.Stderr, format, level); err != nil {
		return err
	}
	o.Log.Info("the operator is starting", "version", version)
	if o.API, err = ctrl.GetConfig(); err != nil {
		return fmt.Errorf("find Kubernetes: %w", err)
	}
	if o.Ceph, err = config.Installed(ctx, o.Runner); err != nil {
		return err
	}
	dialer := native.NewDialerWith(native.Timeouts{Superseded: time.Minute})
	defer dialer.Close()
	o.Dialer = dialer
	return operator.Run(ctx, o)
}
