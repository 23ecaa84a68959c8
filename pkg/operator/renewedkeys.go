package operator

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/keys/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// renewedKeys has the current keys of the managers and the CSI users, whose first keys are in the immutable identity. It is a copy of what
// the monitors have, so users need not save its Secret. The Secret exists only if a key was renewed.
type renewedKeys struct {
	keys             map[string]string // by entity
	daemonGeneration int64             // the last renewal of the daemons' keys that has finished
}

// entryDaemonGeneration is an entry of the Secret. The others are "fsid" and the names of the entities.
const entryDaemonGeneration = "daemon-generation"

func (id identity) renewedKeysName() client.ObjectKey {
	return client.ObjectKey{Namespace: id.secret.Namespace, Name: id.secret.Name + "-renewed"}
}

func isRenewable(entity string) bool {
	_, _, isCSI := csiuser.Parse(entity)
	return isCSI || slices.ContainsFunc(managers(maxManagers), func(r daemon.Ref) bool { return r.Name() == entity })
}

// loadRenewedKeys reads the Secret. It ignores that of an earlier cluster, which Kubernetes is about to delete.
func (id identity) loadRenewedKeys(ctx context.Context, api client.Client) (r renewedKeys, err error) {
	var secret corev1.Secret
	if err := api.Get(ctx, id.renewedKeysName(), &secret); client.IgnoreNotFound(err) != nil {
		return r, fmt.Errorf("read the Secret %s: %w", id.renewedKeysName().Name, err)
	}
	if string(secret.Data["fsid"]) != id.fsid {
		return r, nil
	}
	r.daemonGeneration, _ = strconv.ParseInt(string(secret.Data[entryDaemonGeneration]), 10, 64) // a damaged number repeats the renewal
	for entity, key := range secret.Data {
		if isRenewable(entity) && daemon.CheckKey(string(key)) == nil {
			r.keys = workloads.WithEntry(r.keys, entity, string(key))
		}
	}
	return r, nil
}

// renewedKeysSecret returns the Secret, which is deleted together with the identity.
func (id identity) renewedKeysSecret() *corev1.Secret {
	data := map[string][]byte{"fsid": []byte(id.fsid), entryDaemonGeneration: strconv.AppendInt(nil, id.renewed.daemonGeneration, 10)}
	for entity, key := range id.renewed.keys {
		data[entity] = []byte(key)
	}
	return &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: id.secret.Namespace, Name: id.renewedKeysName().Name,
			Labels:          map[string]string{pods.LabelCluster: id.secret.Labels[pods.LabelCluster]},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Secret", Name: id.secret.Name, UID: id.secret.UID}},
		},
		Data: data,
	}
}

// withKeysOf returns the identity with the keys that the monitors have, and whether any of them has changed.
func (id identity) withKeysOf(users []cephadmin.User) (_ identity, changed bool) {
	keys := map[string]string{}
	for _, u := range users {
		if isRenewable(u.Name) {
			keys[u.Name] = u.Key.Reveal()
			known, _ := id.key(u.Name) // an unknown entity is a change
			changed = changed || known.Reveal() != keys[u.Name]
		}
	}
	if changed = changed || id.renewed.keys != nil && !maps.Equal(id.renewed.keys, keys); changed {
		id.renewed.keys = keys
	}
	return id, changed
}

// key returns an entity's current key.
func (id identity) key(entity string) (storage.Secret, error) {
	if key, ok := id.renewed.keys[entity]; ok {
		return storage.NewSecret(key), nil
	}
	return daemon.ParseKeyring(id.keyring, entity)
}

// csiGenerations returns the generation of the CSI users for new mounts, and the earlier ones that are still valid, the newest first.
func (id identity) csiGenerations() (current int64, prior []int64) {
	return csiuser.Generations(slices.Collect(maps.Keys(id.renewed.keys)))
}

// currentKeyring returns the identity's keyring for monitors that are rebuilt. No replaced or removed key that the Secret knows of
// becomes valid again.
func (id identity) currentKeyring() ([]byte, error) {
	keys := maps.Clone(id.renewed.keys)
	current, prior := id.csiGenerations()
	var added []daemon.Entity
	for _, e := range daemon.Entities(nil) {
		if current == 0 || !slices.Contains(csiuser.Roles(), e.Name) {
			continue
		}
		if keys[e.Name] == "" { // the keyring has this user, so it gets a random key that is never used
			key, err := daemon.NewKey(rand.Reader, time.Now(), daemon.AES)
			if err != nil {
				return nil, err
			}
			keys[e.Name] = key.Reveal()
		}
		for _, generation := range append(prior, current) {
			if name := csiuser.Name(e.Name, generation); generation > 0 && keys[name] != "" {
				added = append(added, daemon.Entity{Name: name, Key: storage.NewSecret(keys[name]), Caps: e.Caps})
			}
		}
	}
	return append(daemon.ReplaceKeys(id.keyring, keys), daemon.EncodeKeyring(added...)...), nil
}
