package supervisor

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
)

func (ps *processes) handleHandOver(r *http.Request) error {
	id, err := strconv.Atoi(r.PathValue("id"))
	if err != nil {
		return fault.As(fault.Invalid, err)
	}
	return ps.handOver(r.Context(), id)
}

// handOver stops an OSD and hands it over to the agent. The supervisor does not start the OSD again until the next `up`, and then only if
// the OSD still exists.
func (ps *processes) handOver(ctx context.Context, id int) error {
	if isOwn, err := ps.disown(id); !isOwn {
		return err
	}
	return ps.children.Release(ctx, config.OSDRef(id).Name())
}

// disown records that the supervisor no longer manages an OSD. It returns false if the OSD has always been the agent's.
func (ps *processes) disown(id int) (isOwn bool, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	name := config.OSDRef(id).Name()
	i := slices.IndexFunc(ps.state.OSDs, func(o OSDState) bool { return o.ID == id })
	if i < 0 {
		return false, nil
	}
	if phase, _ := ps.life.current(); !ps.state.Formed || phase == statusapi.StateStopping {
		return false, fault.New(fault.Unavailable, "the cluster is %s, so %s cannot be stopped individually right now", phase, name)
	}
	if !ps.state.OSDs[i].HandedOver {
		ps.state.OSDs[i].HandedOver = true
		if err := ps.state.save(ps.dir); err != nil {
			ps.state.OSDs[i].HandedOver = false
			return false, fmt.Errorf("hand over %s: %w", name, err)
		}
	}
	return true, nil
}

// takeBack resumes managing the OSDs that were handed over to the agent and still exist, because they were only expanded or their removal
// was cancelled. It skips removed OSDs, which have no store, and replaced OSDs, which have a different UUID.
func (ps *processes) takeBack(now osdMap) error {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	changed := false
	for i := range ps.state.OSDs {
		osd := &ps.state.OSDs[i]
		exists := slices.ContainsFunc(now.OSDs, func(o osdEntry) bool { return o.ID == osd.ID && o.UUID == osd.UUID })
		if osd.HandedOver && exists && ps.isCreated(config.OSDRef(osd.ID)) {
			osd.HandedOver, changed = false, true
		}
	}
	if !changed {
		return nil
	}
	return ps.state.save(ps.dir)
}

// isHandedOver reports whether a child is an OSD that the agent manages. The caller holds mu.
func (ps *processes) isHandedOver(name string) bool {
	return slices.ContainsFunc(ps.state.OSDs, func(o OSDState) bool { return o.HandedOver && config.OSDRef(o.ID).Name() == name })
}

// ownOSDs and daemons read the state under the lock, because an OSD may be handed over at any time.
func (in *installation) ownOSDs() []OSDState {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.state.ownOSDs()
}

func (in *installation) daemons() []config.Ref {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.isMember() {
		return in.state.daemons()
	}
	list := members.DaemonsOf(in.roster(), in.self())
	for _, o := range in.state.ownOSDs() {
		list = append(list, config.OSDRef(o.ID))
	}
	return list
}
