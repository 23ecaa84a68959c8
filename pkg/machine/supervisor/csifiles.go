package supervisor

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// secretNames are the sections of csi-sanity's secrets file, by Ceph user.
var secretNames = map[string][]string{
	config.Provisioner: {
		"CreateVolumeSecret", "DeleteVolumeSecret", "ControllerPublishVolumeSecret", "ControllerUnpublishVolumeSecret",
		"ControllerValidateVolumeCapabilitiesSecret", "ControllerExpandVolumeSecret",
		"CreateSnapshotSecret", "DeleteSnapshotSecret", "ListSnapshotsSecret",
	},
	config.Node: {"NodeStageVolumeSecret", "NodePublishVolumeSecret"},
}

// passphraseSections are the sections that need the passphrase of encrypted volumes.
var passphraseSections = []string{"CreateVolumeSecret", "NodeStageVolumeSecret"}

// csiConfig writes the files of the CSI services, and keeps their passphrases and monitors current.
type csiConfig struct {
	*installation
	life   *lifecycle
	access *cephAccess

	writingCSI  sync.Mutex // serialises the writes of the CSI files
	csiRequests sync.Mutex // serialises the requests that rewrite them
}

// writeCSIFiles writes the files that a CSI client needs: the cluster map, parameters and secrets.
func (cc *csiConfig) writeCSIFiles(context.Context) error {
	cc.writingCSI.Lock()
	defer cc.writingCSI.Unlock()
	users, config, err := cc.csiAccess()
	if err != nil {
		return err
	}
	credentials := filepath.Join(cc.csiDir(), "credentials", cc.state.FSID)
	for path, mode := range map[string]os.FileMode{cc.csiDir(): 0o755, filepath.Dir(credentials): 0o700, credentials: 0o700} {
		if err := os.MkdirAll(path, mode); err != nil {
			return fmt.Errorf("make directory: %w", err)
		}
	}
	files, err := cc.csiFiles(users, config)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := durable.WriteIfChanged(filepath.Join(cc.csiDir(), f.name), f.data, f.mode); err != nil {
			return err
		}
	}
	return nil
}

// csiAccess returns the Ceph users and the cluster map of the CSI services.
func (cc *csiConfig) csiAccess() (users map[string]config.Entity, cfg []byte, err error) {
	if file := cc.client.Load(); file != nil {
		cfg, err = file.ClusterMap()
		return file.Users(), cfg, err
	}
	users = map[string]config.Entity{}
	for _, name := range []string{config.Provisioner, config.Node} {
		key, err := cc.readKey(name)
		if err != nil {
			return nil, nil, err
		}
		users[name] = config.Entity{Name: name, Key: key}
	}
	cfg, err = manifests.Map(nil, cc.state.FSID, cc.monitorAddresses())
	return users, cfg, err
}

// handleCSIFiles rewrites the CSI files after the passphrase has changed.
func (cc *csiConfig) handleCSIFiles(r *http.Request) error {
	cc.csiRequests.Lock() // the request of a killed command must not take effect after a later request
	defer cc.csiRequests.Unlock()
	if !cc.life.isUp() {
		return errNotUp()
	}
	if err := cc.writeCSIFiles(r.Context()); err != nil || !cc.isMember() {
		return err
	}
	return cc.sendPassphrases(r.Context())
}

func errNotUp() error {
	return fault.New(fault.Unavailable, "the cluster is not up yet: `holdfast up` shows its progress")
}

type csiFile struct {
	name string
	data []byte
	mode os.FileMode
}

func (cc *csiConfig) csiFiles(users map[string]config.Entity, cfg []byte) ([]csiFile, error) {
	stored, err := cc.passphrases()
	if err != nil {
		return nil, err
	}
	opening := manifests.Users{Entities: users, Passphrase: stored.Current, OldPassphrase: stored.Old}
	secrets := map[string]map[string]string{}
	for user, names := range secretNames {
		for _, name := range names {
			secrets[name] = manifests.Credentials(users[user])
			if slices.Contains(passphraseSections, name) {
				maps.Copy(secrets[name], opening.Passphrases())
			}
		}
	}
	kubernetes, err := manifests.Manifest(manifests.Objects(cc.state.FSID, cfg, opening))
	if err != nil {
		return nil, err
	}
	provisioner := users[config.Provisioner]
	own := filepath.Join("credentials", cc.state.FSID)
	files := []csiFile{
		{"config.json", cfg, 0o644},
		{filepath.Join(own, "userID"), []byte(provisioner.User()), 0o600},
		{filepath.Join(own, "userKey"), []byte(provisioner.Key.Reveal()), 0o600},
		{"kubernetes.yaml", kubernetes, 0o600},
	}
	for name, value := range map[string]any{
		"secrets.yaml":         secrets,
		"rbd-params.yaml":      map[string]string{"clusterID": cc.state.FSID, "pool": config.PoolRBD},
		"cephfs-params.yaml":   map[string]string{"clusterID": cc.state.FSID, "fsName": config.Filesystem},
		"snapshot-params.yaml": map[string]string{"clusterID": cc.state.FSID},
	} {
		data, err := yaml.Marshal(value)
		if err != nil {
			return nil, fmt.Errorf("encode %s: %w", name, err)
		}
		mode := os.FileMode(0o644)
		if name == "secrets.yaml" {
			mode = 0o600
		}
		files = append(files, csiFile{name, data, mode})
	}
	return files, nil
}
