package identity

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// RenewedKeys has the current keys of the managers and the CSI users, whose first keys are in the immutable identity. It is a copy of what
// the monitors have, so users need not save its Secret. The Secret exists only if a key was renewed.
type RenewedKeys struct {
	Keys             map[string]string // by entity
	DaemonGeneration int64             // the last renewal of the daemons' keys that has finished
}

// entryDaemonGeneration is an entry of the Secret. The others are "fsid" and the names of the entities.
const entryDaemonGeneration = "daemon-generation"

// RenewedKeysName returns the name of the Secret with the renewed keys.
func (id Identity) RenewedKeysName() client.ObjectKey {
	return client.ObjectKey{Namespace: id.Secret.Namespace, Name: id.Secret.Name + "-renewed"}
}

func isRenewable(entity string) bool {
	_, _, isCSI := csiuser.Parse(entity)
	return isCSI || slices.ContainsFunc(Managers(MaxManagers), func(r config.Ref) bool { return r.Name() == entity })
}

// LoadRenewedKeys reads the Secret. It ignores that of an earlier cluster, which Kubernetes is about to delete.
func (id Identity) LoadRenewedKeys(ctx context.Context, api client.Client) (r RenewedKeys, err error) {
	var secret corev1.Secret
	if err := api.Get(ctx, id.RenewedKeysName(), &secret); client.IgnoreNotFound(err) != nil {
		return r, fmt.Errorf("read the Secret %s: %w", id.RenewedKeysName().Name, err)
	}
	if string(secret.Data["fsid"]) != id.FSID {
		return r, nil
	}
	r.DaemonGeneration, _ = strconv.ParseInt(string(secret.Data[entryDaemonGeneration]), 10, 64) // a damaged number repeats the renewal
	for entity, key := range secret.Data {
		if isRenewable(entity) && config.CheckKey(string(key)) == nil {
			r.Keys = workloads.WithEntry(r.Keys, entity, string(key))
		}
	}
	return r, nil
}

// RenewedKeysSecret returns the Secret, which is deleted together with the identity.
func (id Identity) RenewedKeysSecret() *corev1.Secret {
	data := map[string][]byte{"fsid": []byte(id.FSID), entryDaemonGeneration: strconv.AppendInt(nil, id.Renewed.DaemonGeneration, 10)}
	for entity, key := range id.Renewed.Keys {
		data[entity] = []byte(key)
	}
	return &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: id.Secret.Namespace, Name: id.RenewedKeysName().Name,
			Labels:          map[string]string{pods.LabelCluster: id.Secret.Labels[pods.LabelCluster]},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Secret", Name: id.Secret.Name, UID: id.Secret.UID}},
		},
		Data: data,
	}
}

// WithKeysOf returns the identity with the keys that the monitors have, and whether any of them has changed.
func (id Identity) WithKeysOf(users []commands.User) (_ Identity, changed bool) {
	keys := map[string]string{}
	for _, u := range users {
		if isRenewable(u.Name) {
			keys[u.Name] = u.Key.Reveal()
			known, _ := id.Key(u.Name) // an unknown entity is a change
			changed = changed || known.Reveal() != keys[u.Name]
		}
	}
	if changed = changed || id.Renewed.Keys != nil && !maps.Equal(id.Renewed.Keys, keys); changed {
		id.Renewed.Keys = keys
	}
	return id, changed
}

// Key returns an entity's current key.
func (id Identity) Key(entity string) (storage.Secret, error) {
	if key, ok := id.Renewed.Keys[entity]; ok {
		return storage.NewSecret(key), nil
	}
	return config.ParseKeyring(id.Keyring, entity)
}

// CSIGenerations returns the generation of the CSI users for new mounts, and the earlier ones that are still valid, the newest first.
func (id Identity) CSIGenerations() (current int64, prior []int64) {
	return csiuser.Generations(slices.Collect(maps.Keys(id.Renewed.Keys)))
}

// CurrentKeyring returns the identity's keyring for monitors that are rebuilt. No replaced or removed key that the Secret knows of
// becomes valid again.
func (id Identity) CurrentKeyring() ([]byte, error) {
	keys := maps.Clone(id.Renewed.Keys)
	current, prior := id.CSIGenerations()
	var added []config.Entity
	for _, e := range config.Entities(nil) {
		if current == 0 || !slices.Contains(csiuser.Roles(), e.Name) {
			continue
		}
		if keys[e.Name] == "" { // the keyring has this user, so it gets a random key that is never used
			key, err := config.NewKey(rand.Reader, time.Now(), config.AES)
			if err != nil {
				return nil, err
			}
			keys[e.Name] = key.Reveal()
		}
		for _, generation := range append(prior, current) {
			if name := csiuser.Name(e.Name, generation); generation > 0 && keys[name] != "" {
				added = append(added, config.Entity{Name: name, Key: storage.NewSecret(keys[name]), Caps: e.Caps})
			}
		}
	}
	return append(config.ReplaceKeys(id.Keyring, keys), config.EncodeKeyring(added...)...), nil
}

// RenewedEntries returns new values for the entries of a CSI Secret that have one of the cluster's earlier keys. That includes the entries
// of subvolume groups, whose volumes outlive their resource.
func (id Identity) RenewedEntries(data map[string][]byte, users manifests.Users) map[string]string {
	renewed := map[string]string{}
	for entry, user := range data {
		prefix, isUser := strings.CutSuffix(entry, "userID")
		name := "client." + string(user)
		role, _, isCSI := csiuser.Parse(name)
		if key, err := id.Key(name); !isUser || !isCSI || err != nil || key.Reveal() != string(data[prefix+"userKey"]) ||
			name == users.Entities[role].Name {
			continue
		}
		for field, value := range manifests.Credentials(users.Entities[role]) {
			renewed[prefix+field] = value
		}
	}
	return renewed
}
