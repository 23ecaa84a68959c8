package pods

import (
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
)

// LabelShare is on the Service, the Deployment and the pod of a Share. Its value identifies the server.
const LabelShare = "holdfast.io/share"

// ShareControlPort is the port on which the operator configures a Share's server.
const ShareControlPort = 9288

const shareContainer = "share"

// ShareDeployment returns the Deployment of a Share's server. Its pod starts Samba and NFS-Ganesha only when the operator requests it.
//
// The pod is not labelled as a part of Holdfast, so that a tenant's Share cannot make the CephCluster unready. It has no readiness probe,
// because a Service without endpoints refuses connections just as the pod does.
func (c Cluster) ShareDeployment(name, server string) *appsv1.Deployment {
	const certsDir = "/etc/holdfast/certs"
	labels := map[string]string{"app.kubernetes.io/name": "holdfast-share", LabelShare: server}
	pod := corev1.PodSpec{
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64(15)),
		NodeSelector: map[string]string{corev1.LabelOSStable: "linux", corev1.LabelArchStable: "amd64"}, // see images/packages.txt
		Containers: []corev1.Container{{
			Name: shareContainer, Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"holdfastd", "shares"},
			Args:            []string{"--listen=:" + strconv.Itoa(ShareControlPort), "--certs=" + certsDir, "--log-format=json"},
			SecurityContext: &corev1.SecurityContext{Privileged: new(true), ReadOnlyRootFilesystem: new(true)}, // for /dev/fuse
			VolumeMounts:    []corev1.VolumeMount{{Name: "certs", MountPath: certsDir, ReadOnly: true}},

			TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		}},
		Volumes: []corev1.Volume{{Name: "certs", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
			SecretName: c.certificateName(pki.Identity{Role: pki.Share, Name: server}), DefaultMode: new(int32(0o400)),
		}}}},
	}
	return c.movableDeployment(name, labels, pod, 5)
}
