package services

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/kms/passphrase"
	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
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

// CSIConfig writes the files of the CSI services, and keeps their passphrases and monitors current.
type CSIConfig struct {
	*installation.Installation
	Life   *installation.Lifecycle
	Access *installation.CephAccess

	writingCSI  sync.Mutex // serialises the writes of the CSI files
	csiRequests sync.Mutex // serialises the requests that rewrite them
}

// WriteCSIFiles writes the files that a CSI client needs: the cluster map, parameters and secrets.
func (cc *CSIConfig) WriteCSIFiles(context.Context) error {
	cc.writingCSI.Lock()
	defer cc.writingCSI.Unlock()
	users, config, err := cc.csiAccess()
	if err != nil {
		return err
	}
	credentials := filepath.Join(cc.CSIDir(), "credentials", cc.State.FSID)
	for path, mode := range map[string]os.FileMode{cc.CSIDir(): 0o755, filepath.Dir(credentials): 0o700, credentials: 0o700} {
		if err := os.MkdirAll(path, mode); err != nil {
			return fmt.Errorf("make directory: %w", err)
		}
	}
	files, err := cc.csiFiles(users, config)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := durable.WriteIfChanged(filepath.Join(cc.CSIDir(), f.name), f.data, f.mode); err != nil {
			return err
		}
	}
	return nil
}

// csiAccess returns the Ceph users and the cluster map of the CSI services.
func (cc *CSIConfig) csiAccess() (users map[string]config.Entity, cfg []byte, err error) {
	if file := cc.Client.Load(); file != nil {
		cfg, err = file.ClusterMap()
		return file.Users(), cfg, err
	}
	users = map[string]config.Entity{}
	for _, name := range []string{config.Provisioner, config.Node} {
		key, err := cc.ReadKey(name)
		if err != nil {
			return nil, nil, err
		}
		users[name] = config.Entity{Name: name, Key: key}
	}
	cfg, err = manifests.Map(nil, cc.State.FSID, cc.MonitorAddresses())
	return users, cfg, err
}

// HandleCSIFiles rewrites the CSI files after the passphrase has changed.
func (cc *CSIConfig) HandleCSIFiles(r *http.Request) error {
	cc.csiRequests.Lock() // the request of a killed command must not take effect after a later request
	defer cc.csiRequests.Unlock()
	if !cc.Life.IsUp() {
		return ErrNotUp()
	}
	if err := cc.WriteCSIFiles(r.Context()); err != nil || !cc.IsMember() {
		return err
	}
	return cc.sendPassphrases(r.Context())
}

// ErrNotUp refuses a request until startup has completed.
func ErrNotUp() error {
	return fault.New(fault.Unavailable, "the cluster is not up yet: `holdfast up` shows its progress")
}

type csiFile struct {
	name string
	data []byte
	mode os.FileMode
}

func (cc *CSIConfig) csiFiles(users map[string]config.Entity, cfg []byte) ([]csiFile, error) {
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
	// A rescued or a joining machine has no earlier file, but its cluster's volumes may name any Secret.
	earlier, err := os.ReadFile(filepath.Join(cc.CSIDir(), "kubernetes.yaml"))
	opening.AllNodesGetPassphrase = manifests.AllNodesGetPassphrase(earlier) || err != nil && (cc.State.Formed || cc.IsMember())
	kubernetes, err := manifests.Manifest(manifests.Objects(cc.State.FSID, cfg, opening))
	if err != nil {
		return nil, err
	}
	provisioner := users[config.Provisioner]
	own := filepath.Join("credentials", cc.State.FSID)
	files := []csiFile{
		{"config.json", cfg, 0o644},
		{filepath.Join(own, "userID"), []byte(provisioner.User()), 0o600},
		{filepath.Join(own, "userKey"), []byte(provisioner.Key.Reveal()), 0o600},
		{"kubernetes.yaml", kubernetes, 0o600},
	}
	for name, value := range map[string]any{
		"secrets.yaml":         secrets,
		"rbd-params.yaml":      map[string]string{"clusterID": cc.State.FSID, "pool": config.PoolRBD},
		"cephfs-params.yaml":   map[string]string{"clusterID": cc.State.FSID, "fsName": config.Filesystem},
		"snapshot-params.yaml": map[string]string{"clusterID": cc.State.FSID},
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

// sendPassphrases gives this machine's passphrases to all others. It fails unless every machine has stored them, because a machine with
// an outdated passphrase could not open the volumes afterwards.
func (cc *CSIConfig) sendPassphrases(ctx context.Context) error {
	keys, err := installation.StoredKeys(cc.Dir, cc.State.FSID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, members.RosterTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(cc.Roster().Machines), func(m roster.Machine) bool {
		return m.Name == cc.State.Member || m.Stage == roster.Removed
	})
	err = members.OnEach(others, func(m roster.Machine) error {
		_, err := CallPassphrases.Call(ctx, cc.Member.ClientOf(m), keys)
		return err
	})
	if err != nil && !errors.Is(err, fault.Precondition) {
		return fmt.Errorf("every machine must be up for this; start or remove the missing ones, and repeat the command here: %w", err)
	}
	return err
}

// ReceivePassphrases stores the passphrases that another machine has sent.
func (cc *CSIConfig) ReceivePassphrases(ctx context.Context, keys installation.KeyFile) (jsonrpc.None, error) {
	own, err := installation.StoredKeys(cc.Dir, cc.State.FSID)
	if err == nil && len(own.Passphrase) > 0 && !bytes.Equal(own.Passphrase, keys.Passphrase) &&
		!bytes.Equal(own.Passphrase, keys.OldPassphrase) {
		return jsonrpc.None{}, fault.New(fault.Precondition, "this machine has a newer passphrase, which volumes may need: finish that change "+
			"by repeating `holdfast volume change-passphrase` on %s", cc.State.Member)
	}
	if err := cc.StorePassphrases(keys); err != nil {
		return jsonrpc.None{}, err
	}
	return jsonrpc.None{}, cc.WriteCSIFiles(ctx)
}

// passphrases returns the passphrases that wrap the keys of encrypted volumes. The first call creates a passphrase. If the passphrase file
// is lost, the volumes cannot be opened.
func (cc *CSIConfig) passphrases() (passphrase.Pair, error) {
	stored, err := passphrase.Read(cc.Dir)
	if !errors.Is(err, fault.NotFound) || cc.IsMember() { // a member must use the passphrase of the other machines
		return stored, err
	}
	if cc.State.Formed && !cc.IsClient() { // volumes may have been encrypted with a lost passphrase
		if err := installation.MarkKeysUnverified(cc.Dir); err != nil {
			return stored, err
		}
	}
	if err := durable.WriteFile(passphrase.Path(cc.Dir), []byte(rand.Text()), 0o600); err != nil {
		return stored, fmt.Errorf("create the passphrase of encrypted volumes: %w", err)
	}
	return passphrase.Read(cc.Dir)
}

// StopRequest is one of the stages in which `down --all` stops a machine.
type StopRequest struct {
	supervisorapi.DownRequest

	Stage string `json:"stage"`
}

// StopResponse is a machine's response to a StopRequest.
type StopResponse struct {
	Warnings []string `json:"warnings,omitempty"`
}

// The calls between the supervisors that package members does not make.
const (
	CallPassphrases jsonrpc.Method[installation.KeyFile, jsonrpc.None] = "/v1/passphrases"
	CallStop        jsonrpc.Method[StopRequest, StopResponse]          = "/v1/stop"
	CallStores      jsonrpc.Method[jsonrpc.None, []decide.Store]       = "/v1/stores"
)
