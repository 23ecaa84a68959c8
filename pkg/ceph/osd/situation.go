package osd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Situation is the state that an OSD plan is based on: the disks with their contents, and the OSDs as the cluster knows them. It is stored
// in the plan, so that it can be checked again.
type Situation struct {
	Disks []Found `json:"disks"`
	OSDs  []Known `json:"osds"`
}

// Found records the state of a disk when the plan was created.
type Found struct {
	Disk     storage.DiskID    `json:"disk"`
	Size     storage.Bytes     `json:"size_bytes"`
	Contents []storage.Content `json:"contents,omitempty"`
}

// Known records an OSD as the cluster knows it. UUID is "" if the ID is unused.
type Known struct {
	ID        int    `json:"id"`
	UUID      string `json:"uuid,omitempty"`
	Destroyed bool   `json:"destroyed,omitempty"`
}

// readSituation reads the current state of the given disks and OSDs.
func (n *Env) readSituation(ctx context.Context, disks []storage.DiskID, osds []int) (Situation, error) {
	var s Situation
	for _, id := range disks {
		d, err := n.Disks.Find(ctx, id)
		if err != nil {
			return s, err
		}
		s.Disks = append(s.Disks, Found{d.ID, d.Size, d.Contents})
	}
	for _, id := range osds {
		e, err := n.byID(ctx, id)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return s, err
		}
		s.OSDs = append(s.OSDs, Known{id, e.UUID, e.Destroyed()})
	}
	return s, nil
}

// Now returns the state of a plan's disks and OSDs at two times: when the plan was created (before) and at present (now).
func (n *Env) Now(ctx context.Context, p plan.Plan) (before, now Situation, err error) {
	if err := json.Unmarshal(p.State, &before); err != nil {
		return before, now, fault.New(fault.Invalid, "read the state of the disks and OSDs that is stored in the plan: %w", err)
	}
	var disks []storage.DiskID
	var osds []int
	for _, d := range before.Disks {
		disks = append(disks, d.Disk)
	}
	for _, o := range before.OSDs {
		osds = append(osds, o.ID)
	}
	now, err = n.readSituation(ctx, disks, osds)
	return before, now, err
}

// Fresh returns fault.Precondition, with the difference, if a plan's disks or OSDs have changed since it was created.
func (n *Env) Fresh(ctx context.Context, p plan.Plan) error {
	before, now, err := n.Now(ctx, p)
	if err != nil {
		return err
	}
	hash, err := plan.Hash(now)
	if err != nil || hash == p.Parent {
		return err
	}
	return fault.New(fault.Precondition, "the plan was created for %s, but the current state is %s: create a new plan", before, now)
}

// String describes a situation for error messages.
func (s Situation) String() string {
	var list []string
	for _, d := range s.Disks {
		text := fmt.Sprintf("disk %s (%s, blank)", d.Disk, d.Size)
		if len(d.Contents) > 0 {
			text = fmt.Sprintf("disk %s (%s, contains %s)", d.Disk, d.Size, d.Contents[0].Kind)
		}
		list = append(list, text)
	}
	for _, o := range s.OSDs {
		switch {
		case o.UUID == "":
			list = append(list, "no "+name(o.ID))
		case o.Destroyed:
			list = append(list, name(o.ID)+", destroyed")
		default:
			list = append(list, fmt.Sprintf("%s with UUID %s", name(o.ID), o.UUID))
		}
	}
	return fmt.Sprint(list)
}
