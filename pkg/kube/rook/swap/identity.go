package swap

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// rookSecret has the cluster's ID, and the keys of the monitors and of the administrator.
const rookSecret = "rook-ceph-mon" //nolint:gosec // a name

// rookKeys returns these two keys by their entities.
func (s *step) rookKeys(ctx context.Context) (map[string]string, error) {
	var secret corev1.Secret
	if err := s.Get(ctx, client.ObjectKey{Namespace: s.cluster.Namespace, Name: rookSecret}, &secret); err != nil {
		return nil, fmt.Errorf("read Rook's keys: %w", err)
	}
	keys := map[string]string{config.Monitors: string(secret.Data["mon-secret"]), config.Admin: string(secret.Data["ceph-secret"])}
	if string(secret.Data["fsid"]) != s.Plan.FSID || cmp.Or(config.CheckKey(keys[config.Monitors]),
		config.CheckKey(keys[config.Admin])) != nil {
		return nil, fault.New(fault.Precondition, "the Secret %s lacks the keys of the cluster %s", rookSecret, s.Plan.FSID)
	}
	return keys, nil
}

// importIdentity creates the identity and the monitor list of Rook's cluster, and Holdfast's own users. No existing key changes.
func (s *step) importIdentity(ctx context.Context, version config.Version, users []commands.User) error {
	keys, err := s.rookKeys(ctx)
	if err != nil {
		return err
	}
	for _, u := range users {
		keys[u.Name] = u.Key.Reveal()
	}
	name := client.ObjectKeyFromObject(s.cluster)
	secret, err := identity.New(client.ObjectKey{Namespace: name.Namespace, Name: pods.IdentityName(name.Name)}, name.Name, version,
		s.Plan.FSID)
	if err != nil {
		return err
	}
	secret.Data["keyring"] = config.ReplaceKeys(secret.Data["keyring"], keys)
	list, err := s.objects.Map(s.monitorList())
	if err != nil {
		return err
	}
	for _, object := range []client.Object{secret, list} {
		if err := s.Create(ctx, object, workloads.FieldOwner); client.IgnoreAlreadyExists(err) != nil {
			return fmt.Errorf("create %s: %w", object.GetName(), err)
		}
	}
	if s.id, err = identity.Read(ctx, s.Client, name, s.Plan.FSID); err != nil {
		return err
	}
	if s.id.FSID != s.Plan.FSID {
		return fault.New(fault.Precondition, "the Secret %s belongs to another cluster: %s", secret.Name, goBackAndCheck)
	}
	return cmp.Or(s.id.MarkFormed(ctx, s.Client), s.createUsers(ctx, users))
}

func (s *step) createUsers(ctx context.Context, existing []commands.User) error {
	for _, e := range identity.Entities() {
		if !slices.Contains(s.saved.Users, e.Name) || hasUser(existing, e.Name) {
			continue
		}
		key, err := s.id.Key(e.Name)
		if err == nil {
			err = commands.AuthImport(ctx, s.ceph, commands.User{Name: e.Name, Key: key, Caps: e.Caps})
		}
		if err != nil {
			return fmt.Errorf("create the Ceph user %s: %w", e.Name, err)
		}
	}
	return nil
}
