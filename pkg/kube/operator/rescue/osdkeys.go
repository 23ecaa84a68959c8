package rescue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/kms/keyexport"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

//holdfast:checks kubernetes

// savedKeyPrefix and an OSD's UUID are a key in the monitors' store. It shows that these monitors have known the OSD, so its absence from
// their map means that it was removed, and not that they were restored from an older store.
const savedKeyPrefix = "holdfast-saved-luks/"

// osdKeys keeps the LUKS keys of a cluster's OSDs both in the monitors and in a Secret, so that they survive the loss of either.
type osdKeys struct {
	api     client.Client
	cluster client.ObjectKey
}

// read returns the Secret. It has no resourceVersion if it does not exist.
func (k osdKeys) read(ctx context.Context) (*corev1.Secret, error) {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: k.cluster.Namespace, Name: keyexport.OSDKeysSecret(k.cluster.Name)}}
	if err := k.api.Get(ctx, client.ObjectKeyFromObject(secret), secret); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read the Secret %s: %w", secret.Name, err)
	}
	if secret.Data == nil {
		secret.Data = map[string][]byte{}
	}
	return secret, nil
}

// sync copies the keys in both directions, and drops the key of a removed OSD, so that its disk cannot be read any more.
func (k osdKeys) sync(ctx context.Context, c commands.Conn, identity *corev1.Secret) error {
	secret, err := k.read(ctx)
	if err != nil {
		return err
	}
	saved, err := commands.ConfigKeyDump(ctx, c, savedKeyPrefix)
	if err != nil {
		return err
	}
	stored, err := commands.ConfigKeyDump(ctx, c, osd.EncryptionKeyPrefix)
	if err != nil {
		return err
	}
	osdMap, err := commands.OSDDump(ctx, c)
	if err != nil {
		return err
	}
	before := secret.DeepCopy()
	exists := map[string]bool{}
	for _, o := range slices.DeleteFunc(osdMap.OSDs, commands.OSD.Destroyed) {
		exists[o.UUID] = true
		name := osd.EncryptionKeyName(o.UUID)
		if key := strings.TrimSpace(stored[name]); key != "" {
			secret.Data[o.UUID] = []byte(key)
		} else if key := secret.Data[o.UUID]; len(key) > 0 {
			if err := commands.ConfigKeySetSecret(ctx, c, name, storage.NewSecret(string(key))); err != nil {
				return fmt.Errorf("give the monitors the LUKS key of osd.%d: %w", o.ID, err)
			}
		}
	}
	maps.DeleteFunc(secret.Data, func(uuid string, _ []byte) bool { return saved[savedKeyPrefix+uuid] != "" && !exists[uuid] })
	if err := k.store(ctx, before, secret, identity); err != nil {
		return fmt.Errorf("store the OSDs' LUKS keys in the Secret %s: %w", secret.Name, err)
	}
	for uuid := range secret.Data { // the marks stay, so that an old export brings no removed key back
		if exists[uuid] && saved[savedKeyPrefix+uuid] == "" {
			if err := commands.ConfigKeySet(ctx, c, savedKeyPrefix+uuid, "1"); err != nil {
				return err
			}
		}
	}
	return nil
}

// store gives the Secret the identity as its owner, if there is one yet, so that it outlives the CephCluster.
func (k osdKeys) store(ctx context.Context, before, secret, identity *corev1.Secret) error {
	isNew := secret.ResourceVersion == ""
	if !isNew && !workloads.IsOwn(secret) {
		return apierrors.NewAlreadyExists(corev1.Resource("secrets"), secret.Name)
	}
	metav1.SetMetaDataLabel(&secret.ObjectMeta, pods.LabelCluster, k.cluster.Name)
	metav1.SetMetaDataAnnotation(&secret.ObjectMeta, pods.AnnotationHolds, "the keys of the encrypted OSDs")
	if identity != nil {
		secret.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Secret", Name: identity.Name, UID: identity.UID}}
	}
	switch {
	case isNew && len(secret.Data) == 0, !isNew && equality.Semantic.DeepEqual(before, secret):
		return nil
	case isNew:
		return k.api.Create(ctx, secret, workloads.FieldOwner)
	}
	return k.api.Patch(ctx, secret, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), workloads.FieldOwner)
}

// unlock opens a node's locked OSDs during a rescue, and returns the node's new report. It sends only that node's keys.
func (k osdKeys) unlock(ctx context.Context, node rescueClient, report rescue.Report) (rescue.Report, error) {
	if len(report.Locked) == 0 {
		return report, nil
	}
	secret, err := k.read(ctx)
	if err != nil {
		return report, err
	}
	maps.DeleteFunc(secret.Data, func(uuid string, key []byte) bool { return len(key) == 0 || !slices.Contains(report.Locked, uuid) })
	if len(secret.Data) == 0 {
		return report, nil
	}
	if err := node.Unlock(ctx, secret.Data); err != nil {
		return report, err
	}
	return node.Report(ctx)
}

// recordMissing gives each of the encrypted OSDs without a key an empty entry, for which the status warns. It returns their number.
func (k osdKeys) recordMissing(ctx context.Context, uuids []string) (missing int, err error) {
	if len(uuids) == 0 {
		return 0, nil
	}
	secret, err := k.read(ctx)
	if err != nil {
		return 0, err
	}
	before := secret.DeepCopy()
	for _, uuid := range uuids {
		if len(secret.Data[uuid]) == 0 {
			secret.Data[uuid], missing = []byte{}, missing+1
		}
	}
	return missing, k.store(ctx, before, secret, nil)
}

// checks warns of OSDs whose keys are lost, and reminds the user of the keys that `kubectl holdfast keys export` has not saved.
func (k osdKeys) checks(ctx context.Context) (checks []health.Check, err error) {
	secret, err := k.read(ctx)
	if err != nil {
		return nil, err
	}
	all := len(secret.Data)
	maps.DeleteFunc(secret.Data, func(_ string, key []byte) bool { return len(key) == 0 })
	if lost := all - len(secret.Data); lost > 0 {
		checks = append(checks, health.Check{
			Code: string(codes.KeysMissing), Severity: health.Warn, Count: lost,
			Message: "the key of " + plural.Count(lost, "encrypted OSD") + " was lost with the monitors, so a restart of the node loses that data",
			Action: "apply the file of `kubectl holdfast keys export`, or replace each OSD whose UUID has an empty entry in the Secret " +
				secret.Name,
		})
	}
	reminder, err := k.exportChecks(ctx, secret)
	return append(checks, reminder...), err
}

func (k osdKeys) exportChecks(ctx context.Context, secret *corev1.Secret) ([]health.Check, error) {
	var identity corev1.Secret
	name := client.ObjectKey{Namespace: k.cluster.Namespace, Name: pods.IdentityName(k.cluster.Name)}
	if err := k.api.Get(ctx, name, &identity); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	var affected []string
	if !keyexport.IsExported(identity.Annotations[keyexport.AnnotationExported], kms.Passphrase) {
		var list corev1.PersistentVolumeList
		if err := k.api.List(ctx, &list); err != nil {
			return nil, fmt.Errorf("list the volumes: %w", err)
		}
		if n := len(slices.DeleteFunc(list.Items, func(v corev1.PersistentVolume) bool { return !needsPassphrase(v.Spec.CSI) })); n > 0 {
			affected = append(affected, plural.Count(n, "encrypted volume"))
		}
	}
	mark := secret.Annotations[keyexport.AnnotationExported]
	maps.DeleteFunc(secret.Data, func(uuid string, _ []byte) bool { return keyexport.IsExported(mark, uuid) })
	if len(secret.Data) > 0 {
		affected = append(affected, plural.Count(len(secret.Data), "encrypted OSD"))
	}
	if affected == nil {
		return nil, nil
	}
	return []health.Check{{
		Code: string(codes.KeysNotExported), Severity: health.Warn,
		Message: "no export has the keys of " + strings.Join(affected, " and ") + ", so they can be lost with Kubernetes",
		Action:  "kubectl holdfast keys export -n " + shell.Quote(k.cluster.Namespace) + " FILE",
	}}, nil
}

// SaveOSDKeys runs osdKeys.sync in the background, at once for a new OSD. It returns the error of the last attempt.
func (c *Controller) SaveOSDKeys(name types.NamespacedName, id identity.Identity, seen observe.Observation) error {
	if !seen.HasQuorum() {
		return nil
	}
	return c.Jobs.Do("LUKS keys of "+name.Name, fmt.Sprint(seen.TotalOSDs(), seen.UpOSDs()), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
		defer cancel()
		reached, err := c.Observer.Dial(ctx, name)
		if err != nil {
			return err
		}
		return osdKeys{c.Client, name}.sync(ctx, reached, id.Secret)
	}, func() {})
}

// KeyChecks returns the health checks about keys that are missing or have not been exported.
func (c *Controller) KeyChecks(ctx context.Context, cluster client.ObjectKey) ([]health.Check, error) {
	return osdKeys{c.Client, cluster}.checks(ctx)
}
