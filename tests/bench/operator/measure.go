package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// row is an operator's resource use. changeOperator and changeAPI are CPU seconds. restOperator and restAPI are fractions of one CPU,
// measured while idle.
type row struct {
	restOperator, restAPI     float64
	changeOperator, changeAPI float64
	took                      time.Duration // time until all objects were Ready again
	memory                    storage.Bytes // anonymous memory after all changes
}

// run starts an operator, waits until all objects are Ready, lets it idle, and then changes all objects.
func (a *api) run(ctx context.Context, dir, log string, rest time.Duration) (r row, err error) {
	own, err := os.Executable()
	if err != nil {
		return r, err
	}
	output, err := os.Create(log)
	if err != nil {
		return r, err
	}
	defer output.Close()
	operator := exec.CommandContext(ctx, own, "-serve", a.Kubeconfig, "-data-dir", dir)
	operator.Stdout, operator.Stderr = output, output
	operator.Cancel = func() error { return operator.Process.Signal(unix.SIGTERM) }
	if err := operator.Start(); err != nil {
		return r, err
	}
	defer func() {
		_ = operator.Process.Signal(unix.SIGTERM)
		_ = operator.Wait()
		if err != nil {
			text, _ := os.ReadFile(log)
			err = fmt.Errorf("%w\n%s", err, text[max(0, len(text)-4000):])
		}
	}()
	if err := a.settled(ctx); err != nil {
		return r, err
	}
	used := func() (float64, float64) { return cpuTime(operator.Process.Pid), cpuTime(a.Pid()) }
	o, s := used()
	select {
	case <-time.After(rest):
	case <-ctx.Done():
		return r, ctx.Err()
	}
	o2, s2 := used()
	r.restOperator, r.restAPI = (o2-o)/rest.Seconds(), (s2-s)/rest.Seconds()
	start := time.Now()
	if err := errors.Join(a.change(ctx), a.settled(ctx)); err != nil {
		return r, err
	}
	o3, s3 := used()
	r.took, r.changeOperator, r.changeAPI = time.Since(start), o3-o2, s3-s2
	r.memory, err = anonymous(operator.Process.Pid)
	return r, err
}

// ticks is the number of clock ticks per second (USER_HZ).
const ticks = 100

// cpuTime returns a process's CPU time in seconds: utime plus stime in proc(5). The second field, the program's name in parentheses, may
// contain spaces.
func cpuTime(pid int) float64 {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	var user, system float64
	fields := strings.Fields(string(stat[strings.LastIndex(string(stat), ")")+1:]))
	_, _ = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	return (user + system) / ticks
}

// anonymous returns a process's anonymous memory.
func anonymous(pid int) (storage.Bytes, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		return 0, err
	}
	_, line, _ := strings.Cut(string(text), "\nAnonymous:")
	var kib storage.Bytes
	_, err = fmt.Sscan(line, &kib)
	return kib * storage.KiB, err
}
