package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// NotifyTest is an annotation on a CephCluster. Each new value of the form TARGET/ID makes the operator send one test message to the
// target. The result is in status.notifications.
const NotifyTest = "holdfast.io/notify-test"

// NotificationTarget is a recipient of messages.
//
// +kubebuilder:validation:XValidation:rule="has(self.mail) != has(self.webhook)",message="spec.notifications: a target needs either mail or webhook"
// +kubebuilder:validation:XValidation:rule="!has(self.webhook) || has(self.secretName)",message="spec.notifications.secretName: a webhook needs a Secret with the key url"
// +kubebuilder:validation:XValidation:rule="!has(self.mail) || !has(self.mail.username) || has(self.secretName)",message="spec.notifications.secretName: a username needs a Secret with the key password"
type NotificationTarget struct {
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([a-z0-9-]*[a-z0-9])?$`
	Name string `json:"name"`
	// SecretName names a Secret in the cluster's namespace. Its keys are password for mail, url and optionally token for a webhook, and
	// optionally ca.crt for a server with a private CA.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$`
	SecretName string `json:"secretName,omitempty"`
	// DelaySeconds is how long a problem must last, or a plan must wait, before the target gets a message. The default is 60.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	DelaySeconds int `json:"delaySeconds,omitempty"`
	// +optional
	Mail *MailTarget `json:"mail,omitempty"`
	// +optional
	Webhook *WebhookTarget `json:"webhook,omitempty"`
}

// MailTarget sends mail through an SMTP server, always with TLS.
type MailTarget struct {
	// Server is HOST:PORT.
	//
	// +kubebuilder:validation:MaxLength=260
	// +kubebuilder:validation:Pattern=`^[^\s/@]+:[0-9]{1,5}$`
	Server string `json:"server"`
	// TLS is starttls or implicit. The default is implicit on port 465, and starttls on other ports.
	//
	// +optional
	// +kubebuilder:validation:Enum=starttls;implicit
	TLS string `json:"tls,omitempty"`
	// +kubebuilder:validation:MaxLength=320
	From string `json:"from"`
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=20
	// +kubebuilder:validation:items:MaxLength=320
	To []string `json:"to"`
	// Username is the login at the server. Its password is in the Secret.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=320
	Username string `json:"username,omitempty"`
}

// WebhookTarget posts messages to the URL in the Secret.
type WebhookTarget struct {
	// Format is json, ntfy, slack, gotify or heartbeat. A heartbeat gets no messages: its URL is requested once per delaySeconds, so that
	// an outside monitor notices when the operator stops.
	//
	// +kubebuilder:validation:Enum=json;ntfy;slack;gotify;heartbeat
	Format string `json:"format"`
	// AllowHTTP permits a URL without TLS.
	//
	// +optional
	AllowHTTP bool `json:"allowHTTP,omitempty"`
}

// NotificationStatus is the state of the deliveries to one target.
type NotificationStatus struct {
	Name string `json:"name"`
	// Type is mail, json, ntfy, slack, gotify or heartbeat.
	Type string `json:"type"`
	// Destination shows the mail recipients, or the webhook's host.
	//
	// +optional
	Destination string `json:"destination,omitempty"`
	// DelaySeconds is the delay in effect.
	//
	// +optional
	DelaySeconds int `json:"delaySeconds,omitempty"`
	// Delivered is when the target last accepted a message.
	//
	// +optional
	Delivered *metav1.Time `json:"delivered,omitempty"`
	// Queued is the number of messages that wait for delivery.
	//
	// +optional
	Queued int `json:"queued,omitempty"`
	// Error is why the last attempt failed.
	//
	// +optional
	Error string `json:"error,omitempty"`
	// Failing is true if the error delays or loses messages, or if the target's settings are unusable.
	//
	// +optional
	Failing bool `json:"failing,omitempty"`
	// TestRequest is the value of the annotation holdfast.io/notify-test that was last handled for this target.
	//
	// +optional
	TestRequest string `json:"testRequest,omitempty"`
	// TestError is why that test failed. It is empty if the target accepted the test message.
	//
	// +optional
	TestError string `json:"testError,omitempty"`
}
