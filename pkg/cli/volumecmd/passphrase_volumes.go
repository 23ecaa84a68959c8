package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// wrappedVolumes implements passphrase.Volumes with the CSI services and the supervisor of the cluster in dir.
type wrappedVolumes struct {
	client   *csiclient.Client
	dir      string
	progress io.Writer
	records  map[string]volumeapi.Record // records from the last List call, by ID
}

// stored returns the cluster's stored passphrases. It returns an error if their file was edited since `holdfast up`. Publishing the edited
// file would overwrite the active passphrase, which may be the only copy.
func (w *wrappedVolumes) stored() (passphrase.Pair, error) {
	stored, err := passphrase.Read(w.dir)
	if err != nil {
		return stored, err
	}
	secrets, err := w.client.Secrets("")
	if effective := secrets[kms.Passphrase]; err == nil && effective != stored.Current.Reveal() && effective != stored.Old.Reveal() {
		err = fault.New(fault.Precondition, "%s does not match the active passphrase (the value of %s in %s/csi/secrets.yaml): "+
			"write the active passphrase to %s and repeat the command", passphrase.Path(w.dir), kms.Passphrase, w.dir, passphrase.OldPath(w.dir))
	}
	return stored, err
}

func (w *wrappedVolumes) List(ctx context.Context) (ids []string, err error) {
	all, err := keyexport.Checker{Volumes: w.client.Admin()}.Records(ctx)
	if err != nil {
		return nil, err
	}
	w.records = map[string]volumeapi.Record{}
	for _, r := range all {
		switch {
		case r.Encryption != kms.Default || r.State == "deleting":
		case r.State != "ready":
			return nil, fault.New(fault.Busy, "%s %q is being created: wait for it, or see `holdfast volume orphans`", r.Kind, r.Name)
		default:
			ids, w.records[r.ID] = append(ids, r.ID), r
		}
	}
	return ids, nil
}

func (w *wrappedVolumes) Check(ctx context.Context, id string, with passphrase.Pair) error {
	return w.call(id, with, func(request volumeapi.RewrapRequest) error { return w.client.Admin().CheckKey(ctx, request) })
}

func (w *wrappedVolumes) Rewrap(ctx context.Context, id string, with passphrase.Pair) error {
	fmt.Fprintf(w.progress, "rewrapping the key of %s %q\n", w.records[id].Kind, w.records[id].Name)
	return w.call(id, with, func(request volumeapi.RewrapRequest) error {
		_, err := w.client.Admin().Rewrap(ctx, request)
		if errors.Is(err, fault.Denied) {
			return fmt.Errorf("%w. If you know the previous passphrase, write it to %s", err, passphrase.OldPath(w.dir))
		}
		return err
	})
}

// call sends a request with exactly these passphrases, and names the volume in its error.
func (w *wrappedVolumes) call(id string, with passphrase.Pair, send func(volumeapi.RewrapRequest) error) error {
	secrets, err := w.client.Secrets("")
	if err != nil {
		return err
	}
	if err := send(keyexport.Checker{Secrets: secrets}.Request(id, with.Current.Reveal(), with.Old.Reveal())); err != nil {
		return fmt.Errorf("%s %q: %w", w.records[id].Kind, w.records[id].Name, err)
	}
	return nil
}

func (w *wrappedVolumes) Publish(ctx context.Context) error {
	if err := supervisorapi.NewClient(w.dir).WriteCSIFiles(ctx); err != nil {
		return fmt.Errorf("update the client secrets (after an upgrade, run `holdfast down` and `holdfast up` first): %w", err)
	}
	return nil
}

func (w *wrappedVolumes) checkAll(ctx context.Context, with passphrase.Pair) ([]string, error) {
	ids, err := w.List(ctx)
	for _, id := range ids {
		err = errors.Join(err, w.Check(ctx, id, with))
	}
	return ids, err
}
