package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// bench runs parts and contains their shared state.
type bench struct {
	state   string   // state directory; short, as Unix socket paths are limited to 107 bytes
	env     []string // added to the environment of every part
	started time.Time
	output  sync.Mutex // serializes the output of parts
}

// do runs a part and prints a summary of its output, or all of it if the part fails. The log file is written while the part runs.
func (b *bench) do(ctx context.Context, p part) outcome {
	b.print(p, "started", nil)
	o := outcome{part: p}
	started := time.Now()
	log := filepath.Join(b.state, p.name+".log")
	used := newMeter(p.name)
	o.err = b.logged(ctx, p, log, used.group)
	o.took, o.busy = time.Since(started), used.end()
	printed, err := os.ReadFile(log)
	if o.err = errors.Join(o.err, err); o.err != nil {
		b.print(p, fmt.Sprintf("FAILED after %s: %v", o.took.Round(time.Second), o.err), printed)
		o.failures = failedLines(printed)
		return o
	}
	short, tests := digest(printed)
	o.tests = tests
	b.print(p, fmt.Sprintf("passed after %s", o.took.Round(time.Second)), short)
	return o
}

// logged runs a part with its output in a file. It does not use a pipe, because leftover daemons would keep the pipe open.
func (b *bench) logged(ctx context.Context, p part, path string, group *os.File) error {
	log, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("keep the output: %w", err)
	}
	// do not use the developer's cluster
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HOLDFAST_TEST_CLUSTER=") })
	env = slices.Concat(env, b.env, p.variables())
	// The race detector would sleep for a second before each test program exits.
	env = append(env, "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	env = append(env, "HOLDFAST_TEST_STATE="+b.state,
		"HOLDFAST_KUBE_DIR="+cmp.Or(os.Getenv("HOLDFAST_KUBE_DIR"), filepath.Join(b.state, "kube")))
	return errors.Join(b.commands(ctx, p, &shell{env: env, printed: log, group: group}), log.Close())
}

func (b *bench) print(p part, what string, printed []byte) {
	b.output.Lock()
	defer b.output.Unlock()
	fmt.Printf("== %s %s (%s, %d s in)\n%s", p.name, what, time.Now().Format(time.TimeOnly), int(time.Since(b.started).Seconds()), printed)
}

// commands runs a part's commands, with a cluster if the part needs one.
func (b *bench) commands(ctx context.Context, p part, sh *shell) (failed error) {
	if ctx.Err() != nil {
		return fmt.Errorf("not started: %w", context.Cause(ctx))
	}
	if err := isolateMounts(); err != nil {
		return err
	}
	if p.cluster {
		c, err := b.clusterOf(ctx, p, sh)
		defer c.down(sh)
		if err != nil {
			return err
		}
		sh.env = append(sh.env, "HOLDFAST_TEST_CLUSTER="+c.dir)
		defer func() {
			if failed != nil {
				c.keepLogs(sh.printed)
			}
		}()
	}
	for _, command := range p.run {
		if err := sh.start(ctx, command.argv); err != nil {
			return err
		}
	}
	return nil
}

// clusterPrefix is the start of the name of the data directory of a part's cluster.
const clusterPrefix = "c-"

// cluster is a Ceph cluster dedicated to one part.
type cluster struct {
	dir, logs string
}

// clusterOf starts a cluster for a part.
func (b *bench) clusterOf(ctx context.Context, p part, sh *shell) (*cluster, error) {
	c := &cluster{dir: filepath.Join(b.state, clusterPrefix+p.name), logs: scratch.Failed(p.name)}
	err := sh.start(ctx, []string{"bin/holdfast", "up", "--data-dir", c.dir})
	if err != nil {
		c.keepLogs(sh.printed)
	}
	return c, err
}

// keepLogs saves the daemons' logs and prints the end of each.
func (c *cluster) keepLogs(printed *os.File) {
	logs, err := filepath.Glob(filepath.Join(c.dir, "log", "*"))
	if err != nil || len(logs) == 0 {
		return
	}
	err = scratch.KeepLogs(c.logs, c.dir)
	fmt.Fprintf(printed, "the daemons' logs are kept in %s (%v); their ends:\n", c.logs, err)
	for _, log := range logs {
		const end = 800
		text, _ := os.ReadFile(log)
		fmt.Fprintf(printed, "-- %s\n%s\n", filepath.Base(log), text[max(0, len(text)-end):])
	}
}

// down removes the cluster, if it exists.
func (c *cluster) down(sh *shell) {
	if _, err := os.Stat(c.dir); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // also when the run was interrupted
	defer cancel()
	if err := sh.start(ctx, []string{"bin/holdfast", "down", "--data-dir", c.dir, "--force", "--wipe", "--yes"}); err != nil {
		fmt.Fprintln(sh.printed, "the cluster is still there:", err)
	}
}
