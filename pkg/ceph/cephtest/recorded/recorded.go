// Package recorded contains recorded responses of real clusters of several Ceph releases, for the tests of their decoders.
// tests/harness/realceph/release/record recorded them, and can record another release with one command.
//
// Each cluster had five OSDs on one host, and was queried in these states:
//
//	""         osd.4 is out and empty, all PGs are clean, one PG is placed by pg-upmap-items
//	"busy"     clients write
//	"waiting"  osd.4 is in again; its PGs wait because of nobackfill and norecover, whose warning is muted
//	"moving"   the PGs move
//	"copying"  a CephFS subvolume is being copied
//	"retired"  a subvolume was removed, and its snapshots were kept
//	"off"      the balancer is off
//	"full"     every OSD counts as full
//	"limited"  a subvolume group has a quota of 1 GiB
//	"stale"    every OSD is down, and PGs are stale
package recorded

import (
	"context"
	"embed"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

//go:embed answers
var files embed.FS

// Cluster replays recorded responses to commands. It supports no other operation.
type Cluster struct {
	ceph.Cluster

	Release string // the major version, such as "18"
	State   string
}

// Each runs a test once per Ceph release, with that release's cluster in the given state.
func Each(t *testing.T, state string, check func(t *testing.T, c Cluster)) {
	t.Helper()
	releases, err := files.ReadDir("answers")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range releases {
		t.Run(strings.TrimSpace("Ceph "+r.Name()+" "+state), func(t *testing.T) { check(t, Cluster{Release: r.Name(), State: state}) })
	}
}

// Answer returns the recorded response to a command, which is named without its arguments ("osd dump"). If no response was recorded in this
// state, it returns the response from the default state "".
func (c Cluster) Answer(t testing.TB, command string) []byte {
	t.Helper()
	response, err := c.find(command)
	if err != nil {
		t.Fatal(err)
	}
	return response
}

func (c Cluster) find(command string) ([]byte, error) {
	name := "answers/" + c.Release + "/" + strings.ReplaceAll(command, " ", "-")
	for _, ending := range []string{"." + c.State + ".json", ".json", ".bin", ".txt"} {
		if response, err := files.ReadFile(name + ending); err == nil {
			return response, nil
		}
	}
	return nil, fault.New(fault.Unsupported, "no response of Ceph %s to %q was recorded: see tests/harness/realceph/release/record",
		c.Release, command)
}

// Mon replays a monitor command.
func (c Cluster) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	return c.find(fmt.Sprint(cmd["prefix"]))
}

// Mgr replays a manager command.
func (c Cluster) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return c.Mon(ctx, cmd, input)
}

// TellMonitor replays a command to one monitor.
func (c Cluster) TellMonitor(ctx context.Context, _ string, cmd map[string]any) ([]byte, error) {
	return c.Mon(ctx, cmd, nil)
}
