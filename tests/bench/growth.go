package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// idleTime is how long the idle cluster is watched. It covers one sweep of the CSI services over all records.
const idleTime = 10 * time.Minute

// growth measures commands without volumes and then with more and more RBD volumes, and the idle cluster before and after. It leaves the
// volumes.
func (b *bench) growth(ctx context.Context) error {
	fmt.Println("growth: OSD operations of each command; CPU time of all of the idle cluster's processes")
	if err := b.idle(ctx, 0); err != nil {
		return err
	}
	have := 0
	for text := range strings.SplitSeq("0,"+b.plan.sizes, ",") {
		want, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("-growth: %w", err)
		}
		group, creating := errgroup.WithContext(ctx)
		group.SetLimit(16)
		for ; have < want; have++ {
			request := csiclient.Request{Name: "growth-" + strconv.Itoa(have), Driver: storage.RBD, Bytes: 16 * storage.MiB}
			group.Go(func() error {
				_, err := b.client.Create(creating, request)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
		if err := b.costs(ctx, have); err != nil {
			return err
		}
	}
	return b.idle(ctx, have)
}

func (b *bench) costs(ctx context.Context, volumes int) error {
	if _, err := b.client.Admin().Counts(ctx); err != nil { // the first count reads the new records
		return err
	}
	name := "probe-" + strconv.Itoa(volumes)
	for _, line := range []string{
		"volume create NAME", "volume show NAME", "volume snapshot create NAME NAME", "volume list", "volume orphans",
	} {
		args := append(strings.Fields(strings.ReplaceAll(line, "NAME", name)), "--data-dir", b.dir)
		var took time.Duration
		n, err := b.operations(ctx, func() error {
			start := time.Now()
			_, err := b.runner.Run(ctx, command.Cmd{Name: b.plan.program, Args: args})
			took = time.Since(start)
			return err
		})
		if err != nil {
			return err
		}
		fmt.Printf("growth   %6d volumes  %-34s %7d operations %7.2f s\n", volumes, line, n, took.Seconds())
	}
	return nil
}

func (b *bench) idle(ctx context.Context, volumes int) error {
	used := cpuTime(b.dir)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(idleTime):
	}
	fmt.Printf("growth   %6d volumes  %-34s %7.1f %% of a processor\n", volumes, "idle", 100*(cpuTime(b.dir)-used)/idleTime.Seconds())
	return nil
}
