package swap

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

func monitorOf(d state.Daemon) daemon.Monitor {
	return daemon.Monitor{ID: d.ID, Address: d.Address, Node: d.Node}
}

func (s *step) daemonsOf(kind config.Kind) []state.Daemon {
	return slices.DeleteFunc(slices.Clone(s.Plan.Daemons), func(d state.Daemon) bool { return config.Kind(d.Kind) != kind })
}

func (s *step) monitorList() daemon.Cluster {
	list := observe.NewMonitorList(s.objects, s.cluster.Spec.Network, false) // Rook's default
	list.Formed, list.Last, list.CrushHosts, list.Images.Name = true, s.Plan.LastMonitor, s.Plan.CrushHosts, s.objects.Image
	for _, d := range s.daemonsOf(config.Mon) {
		list.Monitors = append(list.Monitors, monitorOf(d))
	}
	return list
}

func (s *step) apply(ctx context.Context, objects ...client.Object) error {
	for _, object := range objects {
		if err := s.Workloads.ApplyObject(ctx, object); err != nil {
			return err
		}
	}
	return nil
}

// applyDaemon starts one of Holdfast's daemons, with the key that Rook's had.
func (s *step) applyDaemon(ctx context.Context, d state.Daemon) error {
	r := config.Ref{Kind: config.Kind(d.Kind), ID: d.ID}
	switch r.Kind {
	case config.Mon:
		return s.apply(ctx, s.monitor(d))
	case config.OSD:
		return s.apply(ctx, s.osd(d, takeStore))
	case config.Mgr:
		keyring, err := s.id.KeyringOf(r)
		if err != nil {
			return err
		}
		return s.apply(ctx, s.objects.Keyring(r, keyring), s.objects.Manager(d.ID))
	case config.MDS:
		return s.applyMetadataServer(ctx, r, d.Filesystem)
	}
	gateways, err := s.gatewaysOf(ctx, d)
	if err != nil {
		return err
	}
	return s.apply(ctx, gateways.Secret, gateways.Deployment)
}

// monitor returns a monitor that first takes its store. It has no coordinator, which would turn off Ceph's balancer.
func (s *step) monitor(d state.Daemon) *appsv1.Deployment {
	deployment := s.objects.Monitor(monitorOf(d))
	pod := &deployment.Spec.Template.Spec
	pod.Containers = pod.Containers[:1]
	s.addStoreCommand(pod, takeStore, d)
	pod.Volumes = slices.DeleteFunc(pod.Volumes, func(v corev1.Volume) bool {
		return !slices.ContainsFunc(slices.Concat(pod.InitContainers, pod.Containers), func(c corev1.Container) bool {
			return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == v.Name })
		})
	})
	return deployment
}

// osd returns an OSD. An encrypted one first runs the command.
func (s *step) osd(d state.Daemon, do storeCommand) *appsv1.Deployment {
	id, _ := strconv.Atoi(d.ID) // the check has found it in the OSD map
	deployment := s.objects.OSD(id, d.Node)
	if d.EncryptedUUID != "" {
		s.addOSDCommand(&deployment.Spec.Template.Spec, do, d)
	}
	return deployment
}

func (s *step) applyMetadataServer(ctx context.Context, r config.Ref, filesystem string) error {
	var fs v1alpha1.CephFilesystem
	if err := cmp.Or(s.view.cephErr, s.getResource(ctx, filesystem, &fs)); err != nil {
		return err
	}
	user, err := commands.AuthGet(ctx, s.ceph, r.Name())
	if err != nil {
		return fmt.Errorf("read the key of %s: %w", r.Name(), err)
	}
	objects := workloads.MetadataServersOf(s.objects, &fs)
	return s.apply(ctx, objects.Keyring(r, config.EncodeKeyring(config.Entity{Name: user.Name, Key: user.Key})), objects.MetadataServer(r.ID))
}

func (s *step) gatewaysOf(ctx context.Context, d state.Daemon) (workloads.Gateways, error) {
	var store v1alpha1.CephObjectStore
	if err := cmp.Or(s.view.cephErr, s.getResource(ctx, d.ID, &store)); err != nil {
		return workloads.Gateways{}, err
	}
	return s.Gateways(ctx, s.ceph, s.objects, s.id, &store)
}

func (s *step) getResource(ctx context.Context, name string, into client.Object) error {
	if err := s.Get(ctx, client.ObjectKey{Namespace: s.cluster.Namespace, Name: name}, into); err != nil {
		return fmt.Errorf("%w: `kubectl holdfast takeover start` creates it", err)
	}
	return nil
}

// runAgents runs agents that select no disks. They prepare the OSDs' directories; an OSD starts only when it gets its Deployment.
func (s *step) runAgents(ctx context.Context) error {
	key, err := s.id.Key(config.Agent)
	if err != nil {
		return err
	}
	if err := s.apply(ctx, s.objects.AgentKeyring(config.EncodeKeyring(config.Entity{Name: config.Agent, Key: key}))); err != nil {
		return err
	}
	addresses := pods.CoordinatorAddresses(s.monitorList().Monitors)
	more := map[string][]byte{coordinatorapi.EndpointsFile: coordinatorapi.EncodeEndpoints(addresses)}
	for _, node := range slices.Sorted(maps.Keys(s.Plan.CrushHosts)) {
		if err := s.Certificates.Ensure(ctx, s.objects, s.id, pki.Identity{Role: pki.Agent, Name: node}, more); err != nil {
			return err
		}
		if err := s.apply(ctx, s.objects.Agent(node, pods.Selection{}, s.DevicesOf(node))); err != nil {
			return err
		}
	}
	return nil
}
