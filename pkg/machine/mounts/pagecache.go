package mounts

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

const disablePageCache = "fuse_disable_pagecache"

// PageCache reports the volumes from which this machine may read old data.
//
// ceph-fuse cannot turn the kernel's page cache off for a file that another client is changing. The option that turns it off for all files
// breaks shared mmap, so the choice is the administrator's.
type PageCache struct {
	notes atomic.Pointer[[]health.Check]
}

// Notes returns the result of the last Update.
func (p *PageCache) Notes() []health.Check {
	if notes := p.notes.Load(); notes != nil {
		return *notes
	}
	return nil
}

// Update checks all volumes of a machine.
func (p *PageCache) Update(ctx context.Context, m Machine) {
	notes := m.CacheNotes(ctx, "")
	p.notes.Store(&notes)
}

// Machine is the member on which the volumes are mounted.
type Machine struct {
	Name, Dir, AttachDir string
	Connect              Connector
}

// CacheNotes returns a note for each volume from which the machine may read old data, and one if the check is incomplete. An ID selects
// one volume.
func (m Machine) CacheNotes(ctx context.Context, id string) []health.Check {
	volumes, err := fuseVolumes(ctx, m.Dir, id)
	return m.notesOf(ctx, volumes, err)
}

func cacheNote(message string) health.Check {
	return health.Check{
		Code: string(codes.VolumeCached), Severity: health.Info, Action: "holdfast explain " + string(codes.VolumeCached),
		Message: message,
	}
}

// notesOf takes the result of fuseVolumes. It contacts Ceph only if there may be a note.
func (m Machine) notesOf(ctx context.Context, volumes []csiclient.Volume, incomplete error) (notes []health.Check) {
	for _, v := range volumes {
		if others := v.OtherMachines(m.Name); len(others) > 0 {
			notes = append(notes, cacheNote(fmt.Sprintf(
				"volume %q: with ceph-fuse, programs on %s may read old data from a file that is being changed on %s",
				v.Name, m.Name, strings.Join(others, ", "))))
		}
	}
	if len(notes) == 0 && incomplete == nil {
		return nil
	}
	options, err := m.options(ctx)
	if err != nil {
		notes, incomplete = nil, fmt.Errorf("read the option %s: %w", disablePageCache, err)
	} else if isPageCacheOff(options) {
		return m.notesOfRunningMounts(ctx, volumes)
	}
	if incomplete != nil {
		notes = append(notes, cacheNote("it is unknown whether programs may read old data from volumes of ceph-fuse: "+incomplete.Error()))
	}
	return notes
}

// notesOfRunningMounts reports each ceph-fuse that has not picked up the stored option, for example because it has lost its monitors.
func (m Machine) notesOfRunningMounts(ctx context.Context, volumes []csiclient.Volume) (notes []health.Check) {
	for _, v := range volumes {
		if len(v.OtherMachines(m.Name)) == 0 {
			continue
		}
		value, _ := daemon.GetClientOption(ctx, filepath.Join(m.AttachDir, attachd.ID(v.ID), "asok"), disablePageCache) // "" is not "true"
		if value != "true" {
			notes = append(notes, cacheNote(fmt.Sprintf("volume %q: its ceph-fuse on %s has not confirmed the option %s, so programs may read "+
				"old data: unmount the volume, and mount it again", v.Name, m.Name, disablePageCache)))
		}
	}
	return notes
}

func (m Machine) options(ctx context.Context) ([]commands.Option, error) {
	c, err := m.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return commands.ConfigDump(ctx, c)
}

// isPageCacheOff reports whether the option is true for all clients. Settings that contradict each other count as false.
func isPageCacheOff(options []commands.Option) (isOff bool) {
	for _, o := range options {
		if o.Name != disablePageCache {
			continue
		}
		if value, _ := strconv.ParseBool(o.Value); !value { // an invalid value is false
			return false
		}
		isOff = isOff || o.Mask == "" && (o.Section == "client" || o.Section == "global")
	}
	return isOff
}
