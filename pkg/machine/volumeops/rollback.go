package volumeops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// CheckRollback finds the snapshot, and refuses what the controller would refuse.
func (o Volumes) CheckRollback(ctx context.Context, v csiclient.Volume, snapshot string) (Snapshot, error) {
	if err := volumeid.RefuseStandby(v.Name, v.Context); err != nil {
		return Snapshot{}, err
	}
	s, err := FindSnapshot(ctx, o.Client, v.Driver, snapshot)
	switch {
	case err != nil:
		return s, err
	case s.Volume != v.Name:
		return s, fault.New(fault.Invalid, "snapshot %s was not taken of volume %s: `%s volume clone --from-snapshot %s NEW-VOLUME` creates a "+
			"volume from it", s.Name, v.Name, o.Command, shell.Quote(s.Name))
	}
	if len(o.sharesOf(ctx, v)) > 0 {
		v.Nodes = slices.DeleteFunc(slices.Clone(v.Nodes), func(node string) bool { return node == share.Node })
	}
	return s, o.requireUnused(ctx, v, slices.Concat(v.Mounts, v.Missing))
}

// RollBack returns when the volume has the snapshot's content. It pauses the volume's share meanwhile. An interrupted call can be repeated.
func (o Volumes) RollBack(
	ctx context.Context, v csiclient.Volume, s Snapshot, progress func(string),
) (result volumeapi.RolledBack, warnings []string, err error) {
	if endpoints := o.sharesOf(ctx, v); len(endpoints) > 0 {
		resume, err := o.pause(ctx, endpoints[0].Name, progress)
		defer func() { warnings = append(warnings, resume()...) }()
		if err != nil {
			return result, nil, err
		}
	}
	return o.rollBackUnused(ctx, v, s, progress)
}

func (o Volumes) rollBackUnused(
	ctx context.Context, v csiclient.Volume, s Snapshot, progress func(string),
) (result volumeapi.RolledBack, warnings []string, _ error) {
	secrets, err := o.Client.Secrets("")
	if err != nil {
		return result, nil, err
	}
	request := volumeapi.RollbackRequest{ID: v.ID, Snapshot: s.ID, Secrets: secrets}
	for started := time.Now(); ; {
		if result, err = o.Client.Admin().Rollback(ctx, request); err != nil {
			return result, nil, fmt.Errorf("roll volume %s back: %w", v.Name, err)
		}
		if result.Done {
			break
		}
		progress(fmt.Sprintf("%s (%s so far)", cmp.Or(result.Progress, "starting the copy"), time.Since(started).Round(time.Second)))
	}
	if v.Driver == storage.CephFS && !result.AttributesCopied {
		warnings = append(warnings, fmt.Sprintf("the CSI services are of an older version, whose copy lacks ACLs, extended attributes and "+
			"hard links: restart them with `%s up`, and repeat the rollback", o.Command))
	}
	return result, warnings, nil
}
