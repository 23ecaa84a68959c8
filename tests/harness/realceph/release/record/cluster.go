package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// cluster is the cluster whose responses are recorded. After the first error its methods do nothing.
type cluster struct {
	ctx context.Context // the context of the whole recording
	dir string          // the directory for all files of the recording
	to  string          // output directory for the responses
	err error
}

// run runs a Ceph or Holdfast program and returns its output.
func (c *cluster) run(line string, more ...string) []byte {
	if c.err != nil {
		return nil
	}
	out, err := c.try(c.ctx, append(strings.Fields(line), more...))
	c.err = err
	return out
}

func (c *cluster) try(ctx context.Context, argv []string) ([]byte, error) {
	name, args := argv[0], argv[1:]
	switch name {
	case "holdfast":
		name, args = "bin/holdfast", append([]string{"--data-dir", c.data()}, args...)
	case "ceph", "rados", "ceph-fuse":
		args = append([]string{"--conf", filepath.Join(c.data(), "ceph.conf")}, args...)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, 10*time.Second
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(argv, " "), err, stderr.Bytes())
	}
	return stdout.Bytes(), nil
}

// until repeats a query until the response matches expression, and returns that response.
func (c *cluster) until(request, expression string) []byte {
	if c.err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, 2*time.Minute)
	defer cancel()
	want, last := regexp.MustCompile(expression), []byte(nil)
	err := wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		response, err := c.try(ctx, append(strings.Fields("ceph "+request), "-f", "json"))
		if err == nil {
			last = response
		}
		return want.Match(response), err
	})
	if err != nil {
		c.err = fmt.Errorf("wait until %q answers %s: %w\n%.2000s", request, expression, err, last)
	}
	return last
}

// settle waits until no PG moves or lacks copies.
func (c *cluster) settle() {
	c.until("pg stat", `"num_pg_by_state":\[\{"name":"active\+clean","num":\d+\}\]`)
}

// remove deletes the cluster, even after an error.
func (c *cluster) remove() error {
	ctx := context.WithoutCancel(c.ctx)
	_, _ = c.try(ctx, []string{"umount", c.mount()}) // it may not be mounted yet
	_, err := c.try(ctx, strings.Fields("holdfast down --wipe --yes --force"))
	if err != nil {
		return fmt.Errorf("remove the cluster in %s: %w", c.dir, err)
	}
	return os.RemoveAll(c.dir)
}

// data returns the cluster's data directory.
func (c *cluster) data() string { return filepath.Join(c.dir, "c") }

// mount returns the file system's mount point.
func (c *cluster) mount() string { return filepath.Join(c.dir, "mnt") }
