package tasks

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
)

// LinkID returns the text by which links, forms and jobs name a volume. It survives a rollback, and no later volume has the same.
func LinkID(r volumeapi.Record) string { return r.Name + "." + backups.LineageOf(r) }

// FindVolume takes the result of LinkID, or the ID of a volume that has no record.
func FindVolume(ctx context.Context, client *csiclient.Client, id string) (csiclient.Volume, error) {
	name, _, _ := strings.CutLast(id, ".")
	records, err := client.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: name, Adopted: true})
	if err != nil && !errors.Is(err, fault.Invalid) {
		return csiclient.Volume{}, err
	}
	for _, r := range records {
		if LinkID(r) == id {
			return client.Find(ctx, r.ID, r.Driver)
		}
	}
	v, err := client.Find(ctx, id, "")
	if errors.Is(err, fault.NotFound) {
		err = fault.New(fault.NotFound, "the volume no longer exists: choose one from `holdfast volume list`")
	}
	return v, err
}
