package pods

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Gateways describes the identical gateways of an object store, which share one address.
type Gateways struct {
	Store     string
	Instances int32
	// The ports of the Service. If Plain is 0, only TLS is served.
	Plain, TLS int32
	// The same ports on the nodes, or 0 for none.
	HostPlain, HostTLS int32
	// Certificate and Key are the TLS certificate and private key, in PEM format.
	Certificate, Key []byte
	Keyring          []byte
}

// Ref returns the daemon name that all instances share.
func (g Gateways) Ref() config.Ref { return config.Ref{Kind: config.RGW, ID: g.Store} }

// Ports in the gateways' containers. The standard ones would need root.
const (
	plainPort = 8080
	tlsPort   = 8443
)

const gatewayDir = "/etc/holdfast/s3"

// annotationFiles holds a hash of the gateways' certificate, key and options. A changed hash restarts the gateways, which only read these
// at startup.
const annotationFiles = "holdfast.io/files"

// GatewayHost returns the host name by which pods reach the gateways of a store.
func (c Cluster) GatewayHost(store string) string {
	return fmt.Sprintf("%s.%s.svc", c.ObjectName(Gateways{Store: store}.Ref()), c.Namespace)
}

// GatewaySecret returns the Secret with the gateways' keyring and certificate.
func (c Cluster) GatewaySecret(g Gateways) *corev1.Secret {
	secret := c.Keyring(g.Ref(), g.Keyring)
	secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey] = g.Certificate, g.Key
	return secret
}

// GatewayService returns the Service that gives the gateways their address.
func (c Cluster) GatewayService(g Gateways) *corev1.Service {
	ports := []corev1.ServicePort{{Name: "https", Port: g.TLS, TargetPort: intstr.FromInt32(tlsPort), Protocol: corev1.ProtocolTCP}}
	if g.Plain != 0 {
		ports = append(ports, corev1.ServicePort{
			Name: "http", Port: g.Plain, TargetPort: intstr.FromInt32(plainPort), Protocol: corev1.ProtocolTCP,
		})
	}
	r := g.Ref()
	return &corev1.Service{
		TypeMeta:   serviceType,
		ObjectMeta: c.meta(c.ObjectName(r), c.labels(r)),
		Spec:       corev1.ServiceSpec{Selector: map[string]string{LabelCluster: c.Name, LabelDaemon: r.Name()}, Ports: ports},
	}
}

// Gateways returns the gateways' Deployment. An update starts a new pod before it stops an old one, unless the new one may need the
// old one's port on the node.
func (c Cluster) Gateways(g Gateways) *appsv1.Deployment {
	c.HostNetwork = false // clients use the Service, and two gateways may share a node
	r := g.Ref()
	d := c.scheduleAnywhere(r)
	d.Spec.Replicas = new(g.Instances)
	d.Spec.Strategy = appsv1.DeploymentStrategy{
		Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: &appsv1.RollingUpdateDeployment{
			MaxUnavailable: new(intstr.FromInt32(0)), MaxSurge: new(intstr.FromInt32(1)),
		},
	}
	if g.HostPlain+g.HostTLS > 0 {
		update := d.Spec.Strategy.RollingUpdate
		update.MaxUnavailable, update.MaxSurge = update.MaxSurge, update.MaxUnavailable
	}
	sum := sha256.Sum256(slices.Concat(g.Certificate, g.Keyring, fmt.Append(nil, config.GatewayOptions())))
	d.Spec.Template.Annotations[annotationFiles] = hex.EncodeToString(sum[:8])
	spec := &d.Spec.Template.Spec
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: "s3", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{
		SecretName: c.ObjectName(r), DefaultMode: new(int32(0o440)),
		Items: []corev1.KeyToPath{
			{Key: corev1.TLSCertKey, Path: corev1.TLSCertKey}, {Key: corev1.TLSPrivateKeyKey, Path: corev1.TLSPrivateKeyKey},
		},
	}}})
	container := &spec.Containers[0]
	container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: "s3", MountPath: gatewayDir, ReadOnly: true})
	container.Args = append(container.Args, "--s3-certificate="+gatewayDir, fmt.Sprint("--s3-tls-port=", tlsPort))
	container.Ports = []corev1.ContainerPort{{Name: "https", ContainerPort: tlsPort, HostPort: g.HostTLS, Protocol: corev1.ProtocolTCP}}
	if g.Plain != 0 {
		container.Args = append(container.Args, fmt.Sprint("--s3-port=", plainPort))
		container.Ports = append(container.Ports, corev1.ContainerPort{
			Name: "http", ContainerPort: plainPort, HostPort: g.HostPlain, Protocol: corev1.ProtocolTCP,
		})
	}
	container.ReadinessProbe.ProbeHandler = corev1.ProbeHandler{
		HTTPGet: &corev1.HTTPGetAction{Path: "/", Port: intstr.FromInt32(tlsPort), Scheme: corev1.URISchemeHTTPS},
	}
	return d
}
