package installation

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// CSIDir has the configuration and the sockets of the CSI services.
func (in *Installation) CSIDir() string { return filepath.Join(in.Dir, "csi") }

// RBDSocket is the CSI endpoint for RBD.
func (in *Installation) RBDSocket() string { return filepath.Join(in.CSIDir(), "rbd.sock") }

// CephFSSocket is the CSI endpoint for CephFS.
func (in *Installation) CephFSSocket() string { return filepath.Join(in.CSIDir(), "cephfs.sock") }

// AttachSocket is the socket of the attach daemon.
func (in *Installation) AttachSocket() string { return filepath.Join(in.Paths.Run(), "attach.sock") }

// AttachDir has the state of the attach daemon.
func (in *Installation) AttachDir() string { return filepath.Join(in.Paths.Run(), "attach") }

// NodeDir has the state of the CSI node services.
func (in *Installation) NodeDir() string { return filepath.Join(in.Paths.Run(), "node") }

// MonitorsFile has the addresses of the monitors for the coordinators.
func (in *Installation) MonitorsFile() string { return in.CoordinatorDir("monitors") }

// MetricsSocket returns the socket on which a child serves its metrics.
func (in *Installation) MetricsSocket(name string) string {
	return filepath.Join(in.Paths.Run(), name+"-metrics.sock")
}

// UpdateKeyFile writes an entity's key to its file if it has changed.
func (in *Installation) UpdateKeyFile(entity, key string) (changed bool, err error) {
	if err := config.CheckKey(key); err != nil {
		return false, fmt.Errorf("validate the key of %s received from the monitors: %w", entity, err)
	}
	old, err := in.ReadKey(entity)
	if err == nil && old.Reveal() == key {
		return false, nil
	}
	if err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Invalid) {
		return false, err
	}
	return true, durable.WriteFile(in.Paths.Keyring(entity), config.EncodeKeyring(config.Entity{Name: entity, Key: storage.NewSecret(key)}),
		0o600)
}
