// Command holdfast is the CLI, also installed as kubectl-holdfast.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/cli"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
)

//go:generate go run ./manual -docs ../../docs -monitoring ../../deploy/monitoring

// version is set by the linker.
var version = "dev"

func main() {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	os.Exit(runInterruptible(signals, os.Stderr, run))
}

func run(ctx context.Context) int {
	build := cli.New
	if filepath.Base(os.Args[0]) == "kubectl-holdfast" {
		build = cli.NewPlugin
	}
	root := build(cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}, manual.Version(version))
	err := root.ExecuteContext(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", errorText(ctx, cli.WithHints(err)))
	}
	return console.CodeOf(err)
}
