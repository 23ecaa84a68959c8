package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// EnsureGroup creates a subvolume group unless it exists. An empty pool name selects the file system's default data pool.
func EnsureGroup(ctx context.Context, c commands.Conn, g commands.Group, pool string) error {
	if err := commands.GroupCreate(ctx, c, g, pool); err != nil {
		return fmt.Errorf("create subvolume group %s of %s: %w", g.Name, g.Filesystem, err)
	}
	return nil
}

// EnsureCSIGroup creates the subvolume group that contains a file system's volumes by default. It needs an active manager and MDS.
func EnsureCSIGroup(ctx context.Context, c commands.Conn, filesystem string) error {
	return EnsureGroup(ctx, c, commands.Group{Filesystem: filesystem, Name: config.SubvolumeGroup}, "")
}

// EnsureGroupQuota sets a group's quota; 0 means no quota.
func EnsureGroupQuota(ctx context.Context, c commands.Conn, g commands.Group, quota storage.Bytes) error {
	current, err := commands.GroupQuota(ctx, c, g)
	if quota == 0 && (errors.Is(err, fault.Invalid) || errors.Is(err, fault.Unsupported)) {
		return nil // this Ceph version does not support group quotas
	}
	if err == nil && current != quota {
		err = commands.GroupResize(ctx, c, g, quota)
	}
	if err != nil {
		return fmt.Errorf("set the quota of subvolume group %s of %s: %w", g.Name, g.Filesystem, err)
	}
	return nil
}

// Pins assign a group's directories to metadata servers. An empty field turns that kind of pin off.
type Pins struct{ Export, Distributed, Random string }

// PinGroup replaces a group's pins.
func PinGroup(ctx context.Context, c commands.Conn, g commands.Group, p Pins) error {
	for _, pin := range []struct{ kind, setting string }{
		{"export", cmp.Or(p.Export, "-1")}, {"distributed", cmp.Or(p.Distributed, "0")}, {"random", cmp.Or(p.Random, "0")},
	} {
		if err := commands.GroupPin(ctx, c, g, pin.kind, pin.setting); err != nil {
			return fmt.Errorf("pin subvolume group %s of %s: %w", g.Name, g.Filesystem, err)
		}
	}
	return nil
}
