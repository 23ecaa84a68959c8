package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
)

// claimOptions are the flags for an OSD on a PersistentVolumeClaim.
type claimOptions struct {
	device, db, uuid, keyFile string
	format, fresh             bool
	expandTo                  int64
}

func (c *claimOptions) addDeviceFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.device, "claim-device", "", "for an OSD on a PersistentVolumeClaim: the claim's device")
	f.StringVar(&c.db, "claim-db", "", "device of the claim with the OSD's DB")
	f.StringVar(&c.uuid, "claim-uuid", "", "UUID of the OSD on the claim")
	f.StringVar(&c.keyFile, "claim-key-file", "", "file with the LUKS key, if the OSD on the claim is encrypted")
}

func (c *claimOptions) addFlags(cmd *cobra.Command) {
	c.addDeviceFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&c.format, "claim-format", false, "create the OSD on an empty claim, and then wait instead of starting it")
	f.BoolVar(&c.fresh, "claim-fresh", false, "the claim's volume was just provisioned, so unrecognised bytes on it are not data")
	f.Int64Var(&c.expandTo, "claim-expand-to", 0, "expand the OSD before it starts, if it is smaller than a volume of these `BYTES`")
}

// attached returns the OSD, without its ID. A missing key is reported when it is needed.
func (c *claimOptions) attached(fsid, dir string) (osd.Attached, error) {
	key, err := userfile.Read(c.keyFile, userfile.TextLimit)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return osd.Attached{}, fmt.Errorf("read the LUKS key: %w", err)
	}
	return osd.Attached{
		UUID: c.uuid, FSID: fsid, Device: c.device, DB: c.db, Key: storage.NewSecret(string(key)), Paths: config.Paths{Dir: dir},
		Run: command.System{},
	}, nil
}

// claimOSD formats the OSD on a claim, or runs it. No process does both, so a pod that may format never has an OSD with data.
func (o cephOptions) claimOSD(ctx context.Context, log *slog.Logger, r config.Ref) (err error) {
	c, err := o.container(r)
	if err != nil {
		return err
	}
	a, err := o.claim.attached(c.Cluster.FSID, o.dir)
	if err != nil {
		return err
	}
	if a.ID, err = strconv.Atoi(r.ID); err != nil || a.UUID == "" {
		return fault.New(fault.Invalid, "--claim-device needs an OSD with a number, such as osd.3, and --claim-uuid")
	}
	if _, err := c.Prepare(ctx); err != nil {
		return err
	}
	if o.claim.format {
		if err := a.Format(ctx, o.claim.keyFile != "", o.claim.fresh); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(o.dir, daemon.FormattedFile), nil, 0o600); err != nil {
			return err
		}
		log.Info("the claim is formatted; waiting for the operator to start the OSD")
		<-ctx.Done()
		return nil
	}
	defer func() { err = errors.Join(err, a.Close(context.WithoutCancel(ctx))) }()
	if err := a.Open(ctx); err != nil {
		return err
	}
	if err := a.Expand(context.WithoutCancel(ctx), storage.Bytes(o.claim.expandTo)); err != nil { // the operator reports the old size
		log.Error("cannot expand the OSD; starting it with its old size", logging.KeyError, err)
	}
	requests := daemon.Wishes{Dir: a.Paths.Run()}
	if err := requests.Start(ctx, a.ID); err != nil {
		return err
	}
	return o.runOSD(ctx, log, r, requests)
}
