package swap

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// storeCommand is an argument of `holdfastd takeover`.
type storeCommand string

const (
	checkStore  storeCommand = "check"
	takeStore   storeCommand = "take"
	returnStore storeCommand = "return"
)

func helperName(do storeCommand, d state.Daemon) string {
	return "takeover-" + string(do) + "-" + d.Kind + "-" + d.ID
}

// hasStore reports whether a daemon needs `holdfastd takeover` to change sides.
func hasStore(d state.Daemon) bool {
	return config.Kind(d.Kind) == config.Mon || d.EncryptedUUID != ""
}

func (s *step) daemonsWithStores() []state.Daemon {
	return slices.DeleteFunc(slices.Clone(s.Plan.Daemons), func(d state.Daemon) bool { return !hasStore(d) })
}

// addOSDCommand adds an init container with the mounts and privileges of the OSD's.
func (s *step) addOSDCommand(pod *corev1.PodSpec, do storeCommand, d state.Daemon) {
	own := pod.Containers[0]
	args := []string{string(do), d.Name(), "--dir=" + s.objects.HostDir + "/" + s.objects.FSID, "--uuid=" + d.EncryptedUUID,
		"--fsid=" + s.objects.FSID}
	for _, device := range s.DevicesOf(d.Node) {
		args = append(args, "--device="+device)
	}
	pod.InitContainers = append(pod.InitContainers, corev1.Container{
		Name: "takeover", Image: own.Image, ImagePullPolicy: own.ImagePullPolicy, Command: []string{"holdfastd", "takeover"}, Args: args,
		VolumeMounts: own.VolumeMounts, SecurityContext: own.SecurityContext,
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	})
}

// addStoreCommand adds an init container with both directories of a monitor. The pod's user becomes the owner of the store.
func (s *step) addStoreCommand(pod *corev1.PodSpec, do storeCommand, d state.Daemon) {
	hostPath := func(name, path string, kind corev1.HostPathType) corev1.Volume {
		return corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path, Type: &kind}}}
	}
	pod.Volumes = append(pod.Volumes, hostPath("rook", d.Dir, corev1.HostPathDirectory),
		hostPath("holdfast", s.objects.HostDir+"/"+s.objects.FSID, corev1.HostPathDirectoryOrCreate))
	pod.InitContainers = append(pod.InitContainers, corev1.Container{
		Name: "takeover", Image: s.objects.Image, ImagePullPolicy: corev1.PullIfNotPresent,
		Command: []string{
			"holdfastd", "takeover", string(do), d.Name(), "--rook-dir=/rook", "--dir=/holdfast", fmt.Sprint("--owner=",
				*pod.SecurityContext.RunAsUser),
		},
		VolumeMounts: []corev1.VolumeMount{
			{Name: "rook", MountPath: "/rook", ReadOnly: do == checkStore}, {Name: "holdfast", MountPath: "/holdfast"},
		},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		SecurityContext: &corev1.SecurityContext{
			RunAsUser: new(int64(0)), RunAsNonRoot: new(false), AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: []corev1.Capability{"CHOWN", "FOWNER", "DAC_OVERRIDE"}},
		},
	})
}

// helper returns a Deployment on a daemon's node that becomes available when the command has succeeded. The operator may not create Jobs
// with directories of a node.
func (s *step) helper(do storeCommand, d state.Daemon) *appsv1.Deployment {
	helper, name := s.objects.Monitor(monitorOf(d)), helperName(do, d)
	unprivileged := helper.Spec.Template.Spec.Containers[0].SecurityContext
	if d.EncryptedUUID != "" {
		helper, unprivileged = s.osd(d, do), &corev1.SecurityContext{Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}}
	}
	labels := map[string]string{"app.kubernetes.io/part-of": "holdfast", pods.LabelCluster: s.objects.Name, pods.LabelDaemon: name}
	helper.Name, helper.Labels, helper.Spec.Selector.MatchLabels = s.objects.Name+"-"+name, labels, labels
	helper.Spec.Template.ObjectMeta = metav1.ObjectMeta{Labels: labels}
	pod := &helper.Spec.Template.Spec
	pod.HostNetwork, pod.DNSPolicy, pod.TerminationGracePeriodSeconds = false, "", new(int64(1))
	pod.Containers = []corev1.Container{{
		Name: "done", Image: s.objects.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"sleep", "infinity"},
		SecurityContext: unprivileged,
	}}
	if d.EncryptedUUID == "" {
		pod.InitContainers, pod.Volumes = nil, nil
		s.addStoreCommand(pod, do, d)
	}
	return helper
}

// runHelper returns "" once the command has succeeded.
func (s *step) runHelper(ctx context.Context, do storeCommand, d state.Daemon) (waitsFor string, err error) {
	name := helperName(do, d)
	now := s.view.ofHoldfast(name)
	if now.isAvailable() {
		return "", nil
	}
	if !now.exists() {
		if err := s.Create(ctx, s.helper(do, d), workloads.FieldOwner); err != nil {
			return "", fmt.Errorf("create the Deployment that handles the store of %s: %w", d.Name(), err)
		}
	}
	return fmt.Sprintf("waiting for the %s of the store of %s on %s%s", do, d.Name(), d.Node, s.explain(ctx, name)), nil
}

// removeHelpers deletes the helpers of a command. It keeps that of a returned store until Rook's daemon exists: the helper is the proof
// of that return, and must not count for a later one.
func (s *step) removeHelpers(ctx context.Context, do storeCommand) error {
	for _, d := range s.daemonsWithStores() {
		helper := s.view.ofHoldfast(helperName(do, d))
		if do == returnStore && (!s.view.ofRook(d).exists() || d.EncryptedUUID != "" && !helper.isAvailable()) {
			continue
		}
		if err := s.remove(ctx, helper); err != nil {
			return err
		}
	}
	return nil
}
