package osd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// An OSD that ceph-volume created, as Rook does, lacks the keys of labelDB.

// findUnlabelledDB returns the device with the DB of such an OSD, or "". A label with the OSD's UUID is not enough: it remains after a DB
// has been migrated.
func (n dbDevices) findUnlabelledDB(ctx context.Context, id int, label storage.OSD) (string, error) {
	if label.SeparateDB || n.Host == "" {
		return "", nil
	}
	reported, err := commands.AllOSDDevices(ctx, n.Cluster)
	if err != nil || !slices.ContainsFunc(reported, func(d commands.OSDDevices) bool { return d.ID == id && d.HasDB == "1" }) {
		return "", err
	}
	db, missing := n.findDB(ctx, label.UUID)
	if missing == nil {
		return n.Disks.Path(db), nil
	}
	e, err := n.byUUID(ctx, label.UUID)
	if err != nil || e.Up != 1 { // the report may be that of an earlier OSD with this ID
		return "", err
	}
	return "", fmt.Errorf("%s: %w", name(id), missing)
}

// adoptDB adds the keys to the labels, once the OSD has stopped.
func (n dbDevices) adoptDB(ctx context.Context, uuid, device, db string) error {
	e, err := n.byUUID(ctx, uuid)
	if err != nil {
		return err
	}
	running := fault.New(fault.Busy, "another program still runs %s", name(e.ID))
	if e.Up == 1 {
		return running
	}
	file, err := os.OpenFile(device, os.O_RDONLY|os.O_EXCL, 0)
	if err != nil {
		return errors.Join(running, err)
	}
	if err := file.Close(); err != nil {
		return err
	}
	return n.labelDB(ctx, device, db)
}
