package backups

import (
	"cmp"
	"fmt"
	"path"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// JobCommand is the argument that makes holdfast-operator run package backupjob.
const JobCommand = "backup-job"

const containerName = "backup"

func timeoutHours(spec v1alpha1.BackupJobSpec) int { return cmp.Or(spec.TimeoutHours, 24) }

// buildJob returns the run's Job. volume is the temporary claim, or nil. The Job does not retry, so that it never has two pods.
func (r run) buildJob(request backupjob.Request, volume *corev1.PersistentVolumeClaim) (*batchv1.Job, error) {
	request.Action, request.RepositoryName, request.HasDirectory = r.Action, r.repository.SecretName, r.repository.ClaimName != ""
	argument, err := request.Encode()
	if err != nil {
		return nil, fmt.Errorf("encode the Job's request: %w", err)
	}
	pod := corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
		Hostname: "holdfast-" + string(r.owner.GetUID()), // identifies the locks that this object's earlier Jobs have left
		OS:       &corev1.PodOS{Name: corev1.Linux}, NodeSelector: r.spec.NodeSelector, Tolerations: r.spec.Tolerations,
		Containers: []corev1.Container{{
			Name: containerName, Image: r.Image, ImagePullPolicy: corev1.PullIfNotPresent, Resources: r.spec.Resources,
			Command: []string{"holdfast-operator", JobCommand},
			Args:    []string{strings.ReplaceAll(string(argument), "$", "$$")}, // kubelet expands $(NAME)
			Env:     []corev1.EnvVar{{Name: "HOME", Value: backupjob.ScratchDir}},
			// The Secret is optional so that the program can report its absence. Otherwise the pod would wait, with the reason in Events.
			EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{
				LocalObjectReference: corev1.LocalObjectReference{Name: r.repository.SecretName}, Optional: new(true),
			}}},
			TerminationMessagePath: backupjob.ReportFile,
		}},
	}
	r.addVolumes(&pod, volume, request.BucketAccess)
	r.setSecurity(&pod, request.BucketAccess != "")
	return &batchv1.Job{ObjectMeta: r.objectMeta(), Spec: batchv1.JobSpec{
		BackoffLimit: new(int32(0)), PodReplacementPolicy: new(batchv1.Failed),
		ActiveDeadlineSeconds: new(int64(timeoutHours(r.spec)) * int64(time.Hour/time.Second)),
		Template:              corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{labelRun: r.Name}}, Spec: pod},
	}}, nil
}

func (r run) addVolumes(pod *corev1.PodSpec, volume *corev1.PersistentVolumeClaim, bucketAccess string) {
	container := &pod.Containers[0]
	mount := func(name, at string, readOnly bool, source corev1.VolumeSource) {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: at, ReadOnly: readOnly})
	}
	claim := func(name string, readOnly bool) corev1.VolumeSource {
		return corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name, ReadOnly: readOnly}}
	}
	mount("scratch", backupjob.ScratchDir, false, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	mount("ssh", backupjob.SSHConfigDir, false, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	mount("secret", backupjob.SecretDir, true, corev1.VolumeSource{
		Secret: &corev1.SecretVolumeSource{SecretName: r.repository.SecretName, Optional: new(true)},
	})
	if name := r.repository.ClaimName; name != "" {
		readOnly := r.Action == backupjob.Find || r.Action == backupjob.Restore // this also exempts the repository from fsGroup
		mount("repository", backupjob.RepositoryDir, readOnly, claim(name, readOnly))
	}
	switch {
	case bucketAccess != "":
		mount("bucket-key", backupjob.BucketKeyDir, true, corev1.VolumeSource{
			Secret: &corev1.SecretVolumeSource{SecretName: bucketAccess, Optional: new(true)},
		})
		mount("bucket", backupjob.BucketDir, true, corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{
			LocalObjectReference: corev1.LocalObjectReference{Name: bucketAccess}, Optional: new(true),
		}})
	case volume == nil:
	case isBlock(volume):
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "volume", VolumeSource: claim(volume.Name, false)})
		container.VolumeDevices = []corev1.VolumeDevice{{Name: "volume", DevicePath: backupjob.Device}}
	default: // the node mounts a clone writable, so that its file system can replay the journal
		if r.Action == backupjob.Backup {
			mount("index", backupjob.VolumeDir, false, corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
		}
		mount("volume", path.Join(backupjob.VolumeDir, backup.DataDir), r.Action == backupjob.Backup, claim(volume.Name, false))
	}
}

// setSecurity satisfies the Pod Security level baseline as root, and restricted as another user. A backup never has an fsGroup, because
// kubelet would change the files' groups and modes before they are read.
func (r run) setSecurity(pod *corev1.PodSpec, isBucket bool) {
	pod.SecurityContext = &corev1.PodSecurityContext{
		RunAsUser: new(int64(0)), RunAsGroup: new(int64(0)),
		SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	capabilities := &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}}
	pod.Containers[0].SecurityContext = &corev1.SecurityContext{
		AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true), Capabilities: capabilities,
	}
	switch user, s := r.spec.RunAs, pod.SecurityContext; {
	case user != nil:
		s.RunAsNonRoot, s.RunAsUser, s.RunAsGroup, s.SupplementalGroups = new(true), &user.User, &user.Group, user.SupplementalGroups
		if r.Action == backupjob.Restore { // the new volume is empty, and only root could write to it
			s.FSGroup = &user.Group
		}
	case r.Action == backupjob.Restore && !isBucket:
		capabilities.Add = []corev1.Capability{"CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "MKNOD", "SETFCAP"}
	default:
		capabilities.Add = []corev1.Capability{"DAC_OVERRIDE"}
	}
}

func isBlock(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Spec.VolumeMode != nil && *claim.Spec.VolumeMode == corev1.PersistentVolumeBlock
}
