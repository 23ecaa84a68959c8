package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Controller makes the calls of the CSI controllers. Each can be repeated.
type Controller interface {
	// Probe returns an error unless the CSI services respond.
	Probe(ctx context.Context) error
	// CreateCopy creates a volume with the settings for the copies of a peer.
	CreateCopy(ctx context.Context, peer string, r csiclient.Request) error
	SnapshotWith(ctx context.Context, v csiclient.Volume, name string, parameters map[string]string) (csiclient.Snapshot, error)
	DeleteSnapshot(ctx context.Context, s csiclient.Snapshot) error
	// Rewrap stores the key of a peer's volume or snapshot under this cluster's passphrase. It returns fault.Denied unless that or the old
	// passphrase opens it.
	Rewrap(ctx context.Context, peer, id string, old []byte) error
	Close()
}

// Keys stores this side's secret key of each link.
type Keys interface {
	// Read returns fault.NotFound for a missing key.
	Read(id string) (storage.Secret, error)
	Write(id string, key storage.Secret) error
	Remove(id string)
}

// Placement specifies where a new copy belongs.
type Placement struct {
	// Names are tried in order.
	Names []string
	Claim *mirrorapi.Claim
}

// OnMachine returns the configuration for the machine with a data directory.
func OnMachine(dataDir string, c Config) Config {
	c.Keys = keyFiles(filepath.Join(config.Paths{Dir: dataDir}.Keys(), "mirror"))
	c.Open = func(ctx context.Context) (Controller, error) {
		client, err := csiclient.Open(dataDir)
		if err != nil {
			return nil, err
		}
		return sockets{client}, nil
	}
	c.Place = func(_ context.Context, peer, id, volume string, claim *mirrorapi.Claim) (Placement, error) {
		if claim != nil {
			volume = claim.Namespace + "-" + claim.Name
		}
		return Placement{[]string{volume, peer + "-" + volume, peer + "-" + strings.ToLower(id[:8])}, claim}, nil
	}
	return c
}

type sockets struct{ *csiclient.Client }

func (s sockets) Probe(ctx context.Context) error {
	_, err := s.NodeID(ctx)
	return err
}

func (s sockets) CreateCopy(ctx context.Context, _ string, r csiclient.Request) error {
	_, err := s.Create(ctx, r)
	return err
}

func (s sockets) Rewrap(ctx context.Context, _, id string, old []byte) error {
	own, err := s.Secrets("")
	if err != nil {
		return err
	}
	request := volumeapi.RewrapRequest{ID: id, Secrets: map[string]string{kms.OldPassphrase: string(old)}}
	delete(own, kms.OldPassphrase)
	maps.Copy(request.Secrets, own)
	if err = s.Admin().CheckKey(ctx, request); err == nil {
		_, err = s.Admin().Rewrap(ctx, request)
	}
	return err
}

// keyFiles is a directory with a file for each link.
type keyFiles string

func (dir keyFiles) Read(id string) (storage.Secret, error) {
	text, err := os.ReadFile(filepath.Join(string(dir), id))
	if errors.Is(err, os.ErrNotExist) {
		err = fault.As(fault.NotFound, err)
	}
	return storage.NewSecret(string(text)), err
}

func (dir keyFiles) Write(id string, key storage.Secret) error {
	if err := os.MkdirAll(string(dir), 0o700); err != nil {
		return fmt.Errorf("store the link's key: %w", err)
	}
	return durable.WriteFile(filepath.Join(string(dir), id), []byte(key.Reveal()), 0o600)
}

func (dir keyFiles) Remove(id string) { _ = os.Remove(filepath.Join(string(dir), id)) } // the key no longer opens anything
