package pods

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// LabelUI is on the web page's Deployment and pod. Its value is the cluster's name.
const LabelUI = "holdfast.io/ui-of"

// UIBackendPort is the port on which the operator serves the web page's data. All versions of deploy/network-policies.yaml allow traffic to
// it.
const UIBackendPort = 9287

// UIClient is the name in the web page's client certificate.
const UIClient = "client"

// UI has the settings of the web page's objects.
type UI struct {
	Backend   string // the IP address of UIBackendService, so that the page does not depend on DNS
	Port      int32  // the Service's port; 0 means the pod's port
	URL       string
	Proxies   []string
	TLSSecret string
}

// UIBackendService returns the Service that routes to the operator's pods. Only the leader listens, and the page retries a
// connection that is refused.
func (c Cluster) UIBackendService() *corev1.Service {
	return &corev1.Service{
		TypeMeta: serviceType, ObjectMeta: c.meta(model.DeploymentName(c.Name)+"-api", map[string]string{LabelCluster: c.Name}),
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{"app.kubernetes.io/name": "holdfast-operator"},
			Ports:    []corev1.ServicePort{{Name: "https", Port: UIBackendPort, Protocol: corev1.ProtocolTCP}},
		},
	}
}

// UIService returns the Service for browsers and Ingresses.
func (c Cluster) UIService(ui UI) *corev1.Service {
	return &corev1.Service{
		TypeMeta: serviceType, ObjectMeta: c.meta(model.DeploymentName(c.Name), map[string]string{LabelCluster: c.Name, LabelUI: c.Name}),
		Spec: corev1.ServiceSpec{
			Selector: map[string]string{LabelUI: c.Name},
			Ports: []corev1.ServicePort{{
				Name: "https", Port: cmp.Or(ui.Port, model.PodPort), TargetPort: intstr.FromInt32(model.PodPort),
				Protocol: corev1.ProtocolTCP, AppProtocol: new("https"),
			}},
		},
	}
}

// UISecret returns a Secret of the web page.
func (c Cluster) UISecret(name string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: c.meta(name, map[string]string{LabelCluster: c.Name}), Data: data,
	}
}

// UIHistory returns the ConfigMap with the web page's history. It lacks LabelCluster, so that the operator does not watch it.
func (c Cluster) UIHistory(data map[string]string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: c.meta(model.DeploymentName(c.Name)+"-history", map[string]string{LabelUI: c.Name}), Data: data,
	}
}

// UIAuthority returns the ConfigMap with the CA's certificate, by which a Gateway verifies the web page.
func (c Cluster) UIAuthority(certificate []byte) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: c.meta(model.DeploymentName(c.Name)+"-ca", map[string]string{LabelUI: c.Name}),
		Data:       map[string]string{"ca.crt": string(certificate)},
	}
}

// UIDeployment returns the Deployment that runs the web page. Its pod uses the pod network even if the daemons do not.
func (c Cluster) UIDeployment(ui UI) *appsv1.Deployment {
	const nobody = 65534
	labels := map[string]string{"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": "holdfast-ui", LabelUI: c.Name}
	pod := corev1.PodSpec{
		AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), TerminationGracePeriodSeconds: new(int64(10)),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsUser: new(int64(nobody)), RunAsGroup: new(int64(nobody)), FSGroup: new(int64(nobody)), RunAsNonRoot: new(true),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		Containers: []corev1.Container{c.uiContainer(ui)},
	}
	for _, secret := range [][2]string{
		{"backend", c.certificateName(pki.Identity{Role: pki.UI, Name: UIClient})},
		{"session", model.SessionSecretName(c.Name)},
		{"tls", ui.TLSSecret},
	} {
		source := &corev1.SecretVolumeSource{SecretName: secret[1], DefaultMode: new(int32(0o440))}
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: secret[0], VolumeSource: corev1.VolumeSource{Secret: source}})
		pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts,
			corev1.VolumeMount{Name: secret[0], MountPath: uiDir + secret[0], ReadOnly: true})
	}
	return c.movableDeployment(model.DeploymentName(c.Name), labels, pod, 20) // the page is needed most when a node has failed
}

// uiDir contains one subdirectory for each Secret. Kubelet updates their files in the running pod.
const uiDir = "/etc/holdfast/"

func (c Cluster) uiContainer(ui UI) corev1.Container {
	args := []string{
		"--listen=:" + strconv.Itoa(model.PodPort), "--cluster-id=" + c.FSID, "--log-format=json",
		"--backend=https://" + net.JoinHostPort(ui.Backend, strconv.Itoa(UIBackendPort)), "--backend-certs=" + uiDir + "backend",
		"--session-key-file=" + uiDir + "session/" + model.KeyFile,
		"--tls-cert=" + uiDir + "tls/" + corev1.TLSCertKey, "--tls-key=" + uiDir + "tls/" + corev1.TLSPrivateKeyKey,
	}
	if ui.URL != "" {
		args = append(args, "--url="+ui.URL)
	}
	if len(ui.Proxies) > 0 {
		args = append(args, "--trust-proxy="+strings.Join(ui.Proxies, ","))
	}
	probe := corev1.ProbeHandler{
		HTTPGet: &corev1.HTTPGetAction{Path: "/healthz", Port: intstr.FromInt32(model.PodPort), Scheme: corev1.URISchemeHTTPS},
	}
	return corev1.Container{
		Name: "ui", Image: c.Image, ImagePullPolicy: corev1.PullIfNotPresent, Command: []string{"holdfastd", "ui"}, Args: args,
		Ports:          []corev1.ContainerPort{{Name: "https", ContainerPort: model.PodPort, Protocol: corev1.ProtocolTCP}},
		StartupProbe:   &corev1.Probe{ProbeHandler: probe, PeriodSeconds: 1, TimeoutSeconds: 5, FailureThreshold: 120},
		ReadinessProbe: &corev1.Probe{ProbeHandler: probe, PeriodSeconds: 10, TimeoutSeconds: 5},
		// The request to log out all users restarts the pod. The delay lets the pod respond to that request first.
		Lifecycle: &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: []string{"sleep", "3"}}}},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
	}
}
