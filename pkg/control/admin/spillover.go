package admin

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

const (
	spilloverCheck = "BLUEFS_SPILLOVER"
	deferredSize   = "bluestore_prefer_deferred_size_hdd"
)

var spilledOSD = regexp.MustCompile(`^\s*(osd\.\d+) `)

// StopDeferredWrites makes each OSD whose database has spilled over write like one without a DB device, unless an administrator has chosen
// a value for that OSD. See sizing.DeferredWriteDefaults for the reason. It returns the OSDs that it has changed.
func StopDeferredWrites(ctx context.Context, c commands.Conn, s Snapshot) (changed []string, err error) {
	if _, isRaised := s.Status.Health.Checks[spilloverCheck]; !isRaised {
		return nil, nil
	}
	details, err := commands.HealthDetail(ctx, c, spilloverCheck)
	if err != nil {
		return nil, err
	}
	options, err := commands.ConfigDump(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, detail := range details {
		osd := spilledOSD.FindStringSubmatch(detail)
		if osd == nil || slices.ContainsFunc(options, func(o commands.Option) bool { return o.Section == osd[1] && o.Name == deferredSize }) {
			continue
		}
		if err := commands.ConfigSet(ctx, c, osd[1], deferredSize, "0"); err != nil {
			return changed, fmt.Errorf("set %s of %s: %w", deferredSize, osd[1], err)
		}
		changed = append(changed, osd[1])
	}
	return changed, nil
}
