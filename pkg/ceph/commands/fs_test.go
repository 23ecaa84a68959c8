package commands_test

import (
	"bytes"
	"context"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// edited replaces a text in the recorded responses of the monitors.
type edited struct {
	recorded.Cluster

	from, to string
}

func (e edited) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	out, err := e.Cluster.Mon(ctx, cmd, input)
	return bytes.ReplaceAll(out, []byte(e.from), []byte(e.to)), err
}

func TestOnlyAnActiveMDSThatSendsBeaconsCounts(t *testing.T) {
	const active, laggy = `"state":"up:active"`, `,"laggy_since":"2027-01-03T09:00:00.000000+0000"`
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		for _, want := range []struct {
			from, to   string
			active, up int
			isOnline   bool
		}{
			{active, active, 1, 1, true},
			{`"rank":0`, `"rank":1`, 1, 1, false},
			{active, `"state":"up:standby-replay"`, 0, 1, false},
			{active, `"state":"up:reconnect"`, 0, 0, false},
			{active, active + laggy, 0, 0, false},
			{active, `"state":"up:standby-replay"` + laggy, 0, 0, false},
		} {
			conn := edited{c, want.from, want.to}
			all, err := commands.FSDump(t.Context(), conn)
			if err != nil || len(all) != 1 || all[0].Active() != want.active || all[0].IsOnline() != want.isOnline {
				t.Errorf("got %+v, %v; want %+v", all, err, want)
			}
			if up, err := commands.MetadataServers(t.Context(), conn); err != nil || len(up) != want.up {
				t.Errorf("the servers %v are up (%v); want %+v", up, err, want)
			}
		}
	})
}
