package keyrotation

import (
	"context"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

//holdfast:checks members

// exposureChecks proposes a rotation after `holdfast nodes remove`.
func (r *Rotator) exposureChecks(rotate string) []health.Check {
	if r.Members == nil || len(r.Members.Roster().Exposed) == 0 {
		return nil
	}
	return []health.Check{{
		Code: string(codes.KeysExposed), Severity: health.Warn, Subjects: r.Members.Roster().ExposedTo(),
		Message: "removed machines may still have the cluster's keys: " + strings.Join(r.Members.Roster().ExposedTo(), ", "),
		Action:  fmt.Sprintf("run `%s`; if their system disks are wiped or safe, run `%s --dismiss`", rotate, rotate),
	}}
}

// Dismiss removes the proposal to replace the keys, and returns the machines that it named.
func (r *Rotator) Dismiss(ctx context.Context, _ jsonrpc.None) (names []string, err error) {
	if r.Members == nil {
		return nil, nil
	}
	err = r.Members.ChangeRoster(ctx, "dismissed the proposal to replace the keys", func(list *roster.Roster) error {
		names, list.Exposed = list.ExposedTo(), nil
		return nil
	})
	return names, err
}
