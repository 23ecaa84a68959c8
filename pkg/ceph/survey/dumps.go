package survey

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// This file reads the inputs of package placement from a running cluster.

// ReadOSDs reads the OSD map.
func ReadOSDs(ctx context.Context, c commands.Conn) (*osdmap.Map, error) {
	dump, err := c.Mon(ctx, map[string]any{"prefix": "osd dump"}, nil)
	if err != nil {
		return nil, err
	}
	return osdmap.Parse(dump)
}

// ReadMaps reads the OSD map and the CRUSH map; the rest of the cluster is left out.
func ReadMaps(ctx context.Context, c commands.Conn) (p placement.Cluster, err error) {
	if p.OSDs, err = ReadOSDs(ctx, c); err != nil {
		return p, err
	}
	binary, err := c.Mon(ctx, map[string]any{"prefix": "osd getcrushmap"}, nil)
	if err != nil {
		return p, err
	}
	p.Crush, err = crush.Parse(binary)
	return p, err
}

// ReadPGs adds the sizes of the PGs and the usage of the OSDs' disks to a cluster.
func ReadPGs(ctx context.Context, c commands.Conn, p *placement.Cluster) error {
	dump, err := c.Mgr(ctx, map[string]any{"prefix": "pg dump"}, nil)
	if err != nil {
		return err
	}
	p.PGs, p.Disks, err = placement.ParsePGDump(dump)
	return err
}
