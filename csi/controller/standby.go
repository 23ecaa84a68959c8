package controller

import (
	"strings"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// refuseStandby refuses a standby copy, whose content may be half updated, and must not change between transfers.
func refuseStandby(r *record.Record) error {
	if r.Kind != record.KindVolume || r.Context[volumeid.StandbyCopy] == "" {
		return nil
	}
	return fault.New(fault.Precondition, "volume %q is the standby copy of a volume in another cluster: clone one of its snapshots "+
		"to read it, or use it here after `holdfast mirror promote %s`", r.Name, command.Quote(r.Name))
}

// checkSnapshotOfStandby allows only the mirror to take a snapshot of its copy.
func checkSnapshotOfStandby(snapshot, volume *record.Record) error {
	if snapshot.Owner[strings.TrimPrefix(volumeid.StandbyCopy, ownerPrefix)] == volume.Context[volumeid.StandbyCopy] {
		return nil
	}
	return refuseStandby(volume)
}

// checkCopyOfStandby also refuses a snapshot whose clone could not be opened.
func checkCopyOfStandby(source *record.Record) error {
	if source.Kind == record.KindSnapshot && source.Context[volumeid.SenderKey] != "" {
		return fault.New(fault.Precondition, "the key of snapshot %q needs the passphrase of another cluster: run `holdfast mirror unlock` first",
			source.Name)
	}
	return refuseStandby(source)
}
