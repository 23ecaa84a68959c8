package swap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// restorer is the field manager of Rook's restored objects. The operator's own would mark them as Holdfast's.
const restorer = client.FieldOwner("holdfast-takeover")

// original has a daemon's objects as Rook left them. Each daemon has a ConfigMap of its own, because one could not hold all OSDs.
type original struct {
	Deployment *appsv1.Deployment `json:"deployment"`
	Service    *corev1.Service    `json:"service,omitempty"`
}

const keyOriginal = "original"

func hasService(d state.Daemon) bool {
	return config.Kind(d.Kind) == config.RGW || config.Kind(d.Kind) == config.Mon && !d.HostNetwork
}

func (s *step) keyOf(prefix string, d state.Daemon) client.ObjectKey {
	return client.ObjectKey{Namespace: s.cluster.Namespace, Name: prefix + "-" + d.Kind + "-" + d.ID}
}

// service reads a Service from the API server, because the cache has only Holdfast's.
func (s *step) service(ctx context.Context, key client.ObjectKey) (*corev1.Service, error) {
	service := &corev1.Service{}
	service.APIVersion, service.Kind, service.Namespace, service.Name = "v1", "Service", key.Namespace, key.Name
	found, err := workloads.GetUncached(ctx, s.Client, service)
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(found.Object, service)
	}
	if err != nil {
		return nil, fmt.Errorf("read the Service %s: %w", key.Name, err)
	}
	return service, nil
}

// portable returns the part of an object's metadata that a new object can have. Blocking an owner's deletion would need rights on Rook's
// resources.
func portable(m metav1.ObjectMeta) metav1.ObjectMeta {
	owners := slices.Clone(m.OwnerReferences)
	for i := range owners {
		owners[i].BlockOwnerDeletion = nil
	}
	return metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Name, Labels: m.Labels, Annotations: m.Annotations, OwnerReferences: owners}
}

// saveOriginal never replaces a copy.
func (s *step) saveOriginal(ctx context.Context, d state.Daemon) error {
	running := s.view.ofRook(d).deployment
	if running == nil {
		return fault.New(fault.Precondition, "Rook's Deployment of %s is missing: %s", d.Name(), goBackAndCheck)
	}
	o := original{Deployment: &appsv1.Deployment{ObjectMeta: portable(running.ObjectMeta), Spec: running.Spec}}
	if hasService(d) {
		service, err := s.service(ctx, s.keyOf(s.objects.Name, d))
		if err != nil {
			return err
		}
		o.Service = &corev1.Service{ObjectMeta: portable(service.ObjectMeta), Spec: service.Spec}
	}
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	key := s.keyOf(state.Name, d)
	err = s.Create(ctx, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, Labels: map[string]string{state.Label: "daemon"}},
		Data:       map[string]string{keyOriginal: string(text)},
	}, workloads.FieldOwner)
	if client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("save Rook's objects of %s: %w", d.Name(), err)
	}
	return nil
}

func (s *step) originalOf(ctx context.Context, d state.Daemon) (o original, err error) {
	var saved corev1.ConfigMap
	if err = s.Get(ctx, s.keyOf(state.Name, d), &saved); err == nil {
		err = json.Unmarshal([]byte(saved.Data[keyOriginal]), &o)
	}
	if err == nil && (o.Deployment == nil || hasService(d) && o.Service == nil) {
		err = errors.New("the copy is incomplete")
	}
	if err != nil {
		return o, fmt.Errorf("read the saved objects of Rook's %s: %w", d.Name(), err)
	}
	return o, nil
}

func (s *step) restoreDeployment(ctx context.Context, d state.Daemon) error {
	o, err := s.originalOf(ctx, d)
	if err != nil {
		return err
	}
	if err := s.Create(ctx, o.Deployment, restorer); err != nil {
		return fmt.Errorf("restore Rook's Deployment of %s: %w", d.Name(), err)
	}
	return nil
}

// takeService keeps the Service's address, its type and the annotations of the user.
func (s *step) takeService(ctx context.Context, wanted *corev1.Service) error {
	return s.editService(ctx, client.ObjectKeyFromObject(wanted), workloads.FieldOwner, func(service *corev1.Service) {
		service.Labels, service.OwnerReferences = wanted.Labels, wanted.OwnerReferences
		for key, value := range wanted.Annotations {
			metav1.SetMetaDataAnnotation(&service.ObjectMeta, key, value)
		}
		ports := slices.Clone(wanted.Spec.Ports)
		for _, had := range service.Spec.Ports {
			if i := slices.IndexFunc(ports, func(p corev1.ServicePort) bool { return p.Port == had.Port }); i >= 0 {
				ports[i].NodePort = had.NodePort
			}
		}
		service.Spec.Selector, service.Spec.Ports = wanted.Spec.Selector, ports
		service.Spec.PublishNotReadyAddresses = wanted.Spec.PublishNotReadyAddresses
	})
}

func (s *step) restoreService(ctx context.Context, d state.Daemon) error {
	o, err := s.originalOf(ctx, d)
	if err != nil {
		return err
	}
	return s.editService(ctx, client.ObjectKeyFromObject(o.Service), restorer, func(service *corev1.Service) {
		if service.Labels[pods.LabelCluster] == "" {
			return
		}
		service.Labels, service.Annotations, service.OwnerReferences = o.Service.Labels, o.Service.Annotations, o.Service.OwnerReferences
		service.Spec, service.ManagedFields = o.Service.Spec, []metav1.ManagedFieldsEntry{{}} // that clears the list
	})
}

func (s *step) editService(ctx context.Context, key client.ObjectKey, as client.FieldOwner, edit func(*corev1.Service)) error {
	service, err := s.service(ctx, key)
	if err != nil {
		return err
	}
	before := service.DeepCopy()
	edit(service)
	if err := s.Patch(ctx, service, client.MergeFrom(before), as); err != nil {
		return fmt.Errorf("change the Service %s: %w", key.Name, err)
	}
	return nil
}
