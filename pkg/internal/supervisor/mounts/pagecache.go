package mounts

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

const disablePageCache = "fuse_disable_pagecache"

// PageCache reports the volumes from which this machine may read old data.
//
// ceph-fuse cannot turn the kernel's page cache off for a file that another client is changing. The option that turns it off for all files
// breaks shared mmap, so the choice is the administrator's.
type PageCache struct {
	notes atomic.Pointer[[]localapi.Check]
}

// Notes returns the result of the last Update that succeeded.
func (p *PageCache) Notes() []localapi.Check {
	if notes := p.notes.Load(); notes != nil {
		return *notes
	}
	return nil
}

// Update takes the volumes that the named machine has mounted with ceph-fuse. It contacts Ceph only if another machine has one of them too.
func (p *PageCache) Update(ctx context.Context, c cephadmin.Conn, machine string, volumes []csiclient.Volume) error {
	var notes []localapi.Check
	for _, v := range volumes {
		if others := v.OtherMachines(machine); len(others) > 0 {
			notes = append(notes, localapi.Check{
				Code: string(codes.VolumeCached), Severity: localapi.SeverityInfo, Action: "holdfast explain " + string(codes.VolumeCached),
				Message: fmt.Sprintf("volume %q: with ceph-fuse, programs on %s may read old data from a file that is being changed on %s",
					v.Name, machine, strings.Join(others, ", ")),
			})
		}
	}
	if len(notes) > 0 {
		options, err := cephadmin.ConfigDump(ctx, c)
		if err != nil {
			return fmt.Errorf("read the option %s: %w", disablePageCache, err)
		}
		if isPageCacheOff(options) {
			notes = nil
		}
	}
	p.notes.Store(&notes)
	return nil
}

// isPageCacheOff reports whether the option is true for all clients. Settings that contradict each other count as false.
func isPageCacheOff(options []cephadmin.Option) (isOff bool) {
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
