package notifications

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// notifyStore reads the targets from a CephCluster and their Secrets, and keeps the state of the deliveries in a ConfigMap.
type notifyStore struct {
	api     client.Client
	cluster types.NamespacedName
}

const notifyStateKey = "state.json"

func (s notifyStore) stateName() types.NamespacedName {
	return types.NamespacedName{Namespace: s.cluster.Namespace, Name: s.cluster.Name + "-notifications"}
}

func (s notifyStore) Targets(ctx context.Context) (list []notify.Target, _ error) {
	var cluster v1alpha1.CephCluster
	if err := s.api.Get(ctx, s.cluster, &cluster); err != nil {
		return nil, fmt.Errorf("read the CephCluster: %w", err)
	}
	for _, spec := range cluster.Spec.Notifications {
		var secret corev1.Secret
		var missing error
		if spec.SecretName != "" {
			err := s.api.Get(ctx, types.NamespacedName{Namespace: cluster.Namespace, Name: spec.SecretName}, &secret)
			if apierrors.IsNotFound(err) {
				missing = fault.New(fault.Precondition, "the Secret %s does not exist: create it in the namespace %s",
					spec.SecretName, cluster.Namespace)
			} else if err != nil {
				return nil, fmt.Errorf("read the Secret %s: %w", spec.SecretName, err)
			}
		}
		t := notifyTarget(spec, secret.Data)
		if missing != nil {
			t.Err = missing
		}
		request := cluster.Annotations[v1alpha1.NotifyTest]
		if target, _, _ := strings.Cut(request, "/"); target == spec.Name {
			t.TestRequest = request[:min(len(request), maxTestRequest)]
		}
		list = append(list, t)
	}
	return list, nil
}

// maxTestRequest limits the length of a test request, so that a long annotation does not end up in the status.
const maxTestRequest = 200

func notifyTarget(spec v1alpha1.NotificationTarget, data map[string][]byte) notify.Target {
	t := notify.Target{Name: spec.Name, Settings: notify.Settings{DelaySeconds: spec.DelaySeconds, CA: string(data["ca.crt"])}}
	required := func(key string) storage.Secret {
		if len(data[key]) == 0 {
			t.Err = fault.New(fault.Precondition, "the Secret %s lacks the key %s: add it", spec.SecretName, key)
		}
		return userfile.Secret(data[key])
	}
	if m := spec.Mail; m != nil {
		t.Type, t.Server, t.TLS, t.From, t.To, t.Username = notify.Mail, m.Server, m.TLS, m.From, m.To, m.Username
		if m.Username != "" {
			t.Password = required("password")
		}
	} else if w := spec.Webhook; w != nil {
		t.URL = required("url")
		t.Type, t.AllowHTTP, t.Token = notify.Type(w.Format), w.AllowHTTP, userfile.Secret(data["token"])
	}
	return t
}

func (s notifyStore) Load(ctx context.Context) ([]byte, error) {
	var state corev1.ConfigMap
	if err := s.api.Get(ctx, s.stateName(), &state); apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fault.New(fault.Unavailable, "read the ConfigMap %s: %w", s.stateName().Name, err)
	}
	return []byte(state.Data[notifyStateKey]), nil
}

func (s notifyStore) Save(ctx context.Context, data []byte) error {
	var cluster v1alpha1.CephCluster
	if err := s.api.Get(ctx, s.cluster, &cluster); err != nil {
		return fmt.Errorf("read the CephCluster: %w", err)
	}
	state := &corev1.ConfigMap{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: s.cluster.Namespace, Name: s.stateName().Name,
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(&cluster, v1alpha1.Version.WithKind("CephCluster"))},
		},
		Data: map[string]string{notifyStateKey: string(data)},
	}
	if err := workloads.CheckOwnership(ctx, s.api, state); err != nil {
		return err
	}
	patch, err := json.Marshal(map[string]any{"data": state.Data})
	if err == nil {
		err = s.api.Patch(ctx, state.DeepCopy(), client.RawPatch(types.MergePatchType, patch), workloads.FieldOwner)
	}
	if apierrors.IsNotFound(err) {
		err = s.api.Create(ctx, state, workloads.FieldOwner)
	}
	if err != nil {
		return fmt.Errorf("write the ConfigMap %s: %w", state.Name, err)
	}
	return nil
}
