package services

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// HandleHandOver stops an OSD that the agent is going to remove or expand.
func (ps *Processes) HandleHandOver(r *http.Request) error {
	id, err := strconv.Atoi(r.PathValue("id"))
	if err != nil {
		return fault.As(fault.Invalid, err)
	}
	return ps.handOver(r.Context(), id)
}

// handOver stops an OSD and hands it over to the agent. The supervisor does not start the OSD again until the next `up`, and then only if
// the OSD still exists.
func (ps *Processes) handOver(ctx context.Context, id int) error {
	if isOwn, err := ps.disown(id); !isOwn {
		return err
	}
	return ps.Children.Release(ctx, config.OSDRef(id).Name())
}

// disown records that the supervisor no longer manages an OSD. It returns false if the OSD has always been the agent's.
func (ps *Processes) disown(id int) (isOwn bool, err error) {
	err = ps.In.Update(func(state *installation.State) error {
		i := slices.IndexFunc(state.OSDs, func(o installation.OSDState) bool { return o.ID == id })
		if isOwn = i >= 0; !isOwn {
			return nil
		}
		if phase, _ := ps.Life.Current(); !state.Formed || phase == statusapi.StateStopping {
			return fault.New(fault.Unavailable, "the cluster is %s, so the OSD cannot be stopped individually right now", phase)
		}
		state.OSDs[i].HandedOver = true
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("hand over %s: %w", config.OSDRef(id).Name(), err)
	}
	return isOwn, nil
}

// TakeBack resumes managing the OSDs that were handed over to the agent and still exist, because they were only expanded or their removal
// was cancelled. It skips removed OSDs, which have no store, and replaced OSDs, which have a different UUID.
func (ps *Processes) TakeBack(now installation.OSDMap) error {
	return ps.In.Update(func(state *installation.State) error {
		for i := range state.OSDs {
			osd := &state.OSDs[i]
			exists := slices.ContainsFunc(now.OSDs, func(o installation.OSDEntry) bool { return o.ID == osd.ID && o.UUID == osd.UUID })
			if osd.HandedOver && exists && ps.In.IsCreated(config.OSDRef(osd.ID)) {
				osd.HandedOver = false
			}
		}
		return nil
	})
}

// isHandedOver reports whether a child is an OSD that the agent manages. The caller is inside View.
func (ps *Processes) isHandedOver(name string) bool {
	return slices.ContainsFunc(ps.In.State.OSDs, func(o installation.OSDState) bool {
		return o.HandedOver &&
			config.OSDRef(o.ID).Name() == name
	})
}
