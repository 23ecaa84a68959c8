package model

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
)

// The page's objects on Kubernetes, which the operator creates and `kubectl holdfast ui` reads.
const (
	// PodPort is the port on which the page's pod serves HTTPS.
	PodPort = 8443
	// AnnotationURL is on the Deployment if the page has a public URL.
	AnnotationURL = "holdfast.io/url"
	// AnnotationFingerprint is on the Deployment if the cluster's own CA issued the certificate.
	AnnotationFingerprint = "holdfast.io/certificate-sha256"
)

// DeploymentName returns the name of the page's Deployment and Service.
func DeploymentName(cluster string) string { return cluster + "-ui" }

// SessionSecretName returns the name of the Secret that contains KeyFile.
func SessionSecretName(cluster string) string { return cluster + "-ui-session" }

// NewSessionKey returns the content of a new KeyFile.
func NewSessionKey() []byte { return []byte(rand.Text() + rand.Text()) }

// Fingerprint formats the SHA-256 of a certificate (DER) as browsers show it.
func Fingerprint(certificate []byte) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(certificate)), " ", ":")
}
