package v1alpha1

// UISpec has the settings of the web page, which spec.dashboard.enabled starts.
type UISpec struct {
	// URL is where browsers reach the page through an Ingress or a load balancer, such as https://example.org/storage/.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self == '' || self.startsWith('https://')",message="spec.ui.url: want https://HOST[:PORT]/[PATH/]"
	URL string `json:"url,omitempty"`
	// TrustedProxies are the addresses or ranges of the reverse proxies whose X-Forwarded-For header is trusted.
	//
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	TrustedProxies []string `json:"trustedProxies,omitempty"`
	// CertificateSecretName names a Secret of type kubernetes.io/tls in the cluster's namespace, such as one from cert-manager. A renewed
	// certificate is used without a restart. By default the cluster's own CA issues the certificate.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	CertificateSecretName string `json:"certificateSecretName,omitempty"`
}
