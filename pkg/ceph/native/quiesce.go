package native

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// quiesceWait is how long clients have to flush their data.
const quiesceWait = 30 * time.Second

// The states of a quiesce set while it is active, and after a successful release.
const (
	stateQuiesced = "QUIESCED"
	stateReleased = "RELEASED"
)

// quiesceResponse is the part of the response to `fs quiesce` that is used here.
type quiesceResponse struct {
	Sets map[string]struct {
		State struct {
			Name string `json:"name"`
		} `json:"state"`
	} `json:"sets"`
}

// fraction formats d as a float. The manager rejects a number without a decimal point where it expects a float.
func fraction(d time.Duration) json.RawMessage {
	return json.RawMessage(strconv.FormatFloat(d.Seconds(), 'f', 3, 64))
}

func decodeQuiesce(data []byte, set string) (state string, err error) {
	var response quiesceResponse
	if err := json.Unmarshal(data, &response); err != nil {
		return "", fmt.Errorf("decode the state of quiesce set %s: %w", set, err)
	}
	return response.Sets[set].State.Name, nil
}

func (s *subvolumes) Quiesce(ctx context.Context, set string, names []string, limit time.Duration) error {
	out, err := s.mgr(ctx, "fs quiesce", "", map[string]any{
		"members": names, "set_id": set, "timeout": fraction(quiesceWait), "expiration": fraction(limit), "await": true,
	})
	if errors.Is(err, fault.Invalid) || errors.Is(err, fault.Denied) {
		return cmp.Or(s.CanQuiesce(ctx), explainQuiesce(err, s.filesystem))
	}
	if err != nil {
		return err
	}
	state, err := decodeQuiesce(out, set)
	if err == nil && state != stateQuiesced {
		err = fault.New(fault.Unavailable, "cannot quiesce the subvolumes %v: the file system reports the state %s", names, state)
	}
	return err
}

// quiesceRelease is the first release with `fs quiesce`, Ceph 19. Release names sort alphabetically.
const quiesceRelease = "squid"

// CanQuiesce checks the cluster's release, because the manager's error for an unknown command depends on the user's caps.
func (s *subvolumes) CanQuiesce(ctx context.Context) error {
	var dump struct {
		Release string `json:"require_osd_release"`
	}
	if err := s.cluster.monJSON(ctx, "osd dump", &dump); err != nil {
		return err
	}
	if dump.Release < quiesceRelease {
		return fault.New(fault.Unsupported, "the cluster runs release %s: quiescing several volumes at once needs Ceph 19 (%s) or newer",
			dump.Release, quiesceRelease)
	}
	return nil
}

// explainQuiesce adds the name of the missing cap to a permission error.
func explainQuiesce(err error, filesystem string) error {
	if !errors.Is(err, fault.Denied) {
		return err
	}
	return fmt.Errorf("quiesce several volumes: the Ceph user needs \"allow command 'fs quiesce' with vol_name=%s\" for the manager "+
		"(docs/reference/ceph-users.md): %w", filesystem, err)
}

func (s *subvolumes) Resume(ctx context.Context, set string) error {
	out, err := s.cluster.Mgr(ctx, map[string]any{
		"prefix": "fs quiesce", "vol_name": s.filesystem, "set_id": set, "release": true, "await": true,
	}, nil)
	if errno(err) == syscall.EPERM { // the set has expired or was cancelled
		return fault.New(fault.Aborted, "writes to %s/%s resumed too early, because the CephFS quiesce expired: %v", s.filesystem, s.group, err)
	}
	if err != nil {
		return err
	}
	state, err := decodeQuiesce(out, set)
	if err == nil && state != stateReleased {
		err = fault.New(fault.Aborted, "cannot release the CephFS quiesce of %s/%s: the file system reports the state %s",
			s.filesystem, s.group, state)
	}
	return err
}
