// Package manifests creates the objects with which the CSI services of a Kubernetes cluster find and access a Ceph cluster. The manifests
// in deploy/ refer to their names.
package manifests

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Names that deploy/ refers to.
const (
	Namespace = "holdfast-system"
	ConfigMap = "holdfast-csi-config"
	MapFile   = "config.json" // the key in the ConfigMap
)

// Meta names an object.
type Meta struct {
	Name      string            `json:"name"`
	Namespace string            `json:"namespace,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
}

// Object is a Namespace, a ConfigMap or a Secret.
type Object struct {
	APIVersion string            `json:"apiVersion"`
	Kind       string            `json:"kind"`
	Metadata   Meta              `json:"metadata"`
	Type       string            `json:"type,omitempty"`
	Data       map[string]string `json:"data,omitempty"`
	StringData map[string]string `json:"stringData,omitempty"`
}

// Users holds the CSI services' Ceph users by name, and the passphrase of encrypted volumes.
type Users struct {
	Entities   map[string]config.Entity
	Passphrase storage.Secret
	// OldPassphrase opens keys that have not been rewrapped with the current passphrase yet. It may be empty.
	OldPassphrase storage.Secret
	// AllNodesGetPassphrase also puts the passphrase into the Secret of unencrypted RBD volumes, which kubelet sends to every node that
	// mounts one. That is for installations whose classes or volumes name that Secret: their parameters cannot change.
	AllNodesGetPassphrase bool
}

// Passphrases returns the secrets that unlock encrypted volumes, keyed by their names in CSI calls.
func (u Users) Passphrases() map[string]string {
	data := map[string]string{}
	if current := u.Passphrase.Reveal(); current != "" { // an empty value would overwrite a passphrase that the user has added
		data[kms.Passphrase] = current
	}
	if old := u.OldPassphrase.Reveal(); old != "" {
		data[kms.OldPassphrase] = old
	}
	return data
}

// Credentials returns a user's credentials in the format that the CSI services read.
func Credentials(e config.Entity) map[string]string {
	return map[string]string{"userID": e.User(), "userKey": e.Key.Reveal()}
}

func metaOf(name string) Meta {
	return Meta{Name: name, Namespace: Namespace, Labels: map[string]string{"app.kubernetes.io/part-of": "holdfast"}}
}

// The Secrets with the credentials for all clusters; the keys have the cluster's ID as a prefix. These names are in deploy/, too.
const (
	controllerObject = "holdfast-csi-credentials"
	nodeObject       = "holdfast-csi-node-credentials"
)

// CredentialsOf returns the credentials that the CSI services use for their own calls to a cluster, keyed by Secret name.
func CredentialsOf(id string, users Users) map[string]map[string]string {
	all := map[string]map[string]string{}
	for name, user := range map[string]string{controllerObject: config.Provisioner, nodeObject: config.Node} {
		all[name] = Beside(id, Credentials(users.Entities[user]))
	}
	return all
}

// Beside prefixes the keys of data with a cluster's ID, for a Secret that serves several clusters.
func Beside(id string, data map[string]string) map[string]string {
	beside := map[string]string{}
	for key, value := range data {
		beside[id+"."+key] = value
	}
	return beside
}

func secretOf(name string, data map[string]string) Object {
	return Object{APIVersion: "v1", Kind: "Secret", Metadata: metaOf(name), Type: "Opaque", StringData: data}
}

// EncryptedNode is the role of the nodes' Secret that has the passphrase.
const EncryptedNode = "node-encrypted"

// SecretOfClass returns the name of the Secret that StorageClasses refer to. The type is "rbd" or "cephfs", and the role "provisioner" or
// "node". Encrypted RBD volumes have the role EncryptedNode.
func SecretOfClass(volumeType, role string) string { return "holdfast-csi-" + volumeType + "-" + role }

// SecretsOfClasses returns the Secrets that StorageClasses refer to. They contain the users' keys.
func SecretsOfClasses(users Users) []Object {
	// RBD volumes can be encrypted, so both the provisioner and the node need the passphrase.
	opening := func(user string) map[string]string {
		data := Credentials(users.Entities[user])
		maps.Copy(data, users.Passphrases())
		return data
	}
	plain := Credentials(users.Entities[config.Node])
	if users.AllNodesGetPassphrase {
		plain = opening(config.Node)
	}
	return []Object{
		secretOf(SecretOfClass("rbd", "provisioner"), opening(config.Provisioner)),
		secretOf(SecretOfClass("rbd", "node"), plain),
		secretOf(SecretOfClass("rbd", EncryptedNode), opening(config.Node)),
		secretOf(SecretOfClass("cephfs", "provisioner"), Credentials(users.Entities[config.Provisioner])),
		secretOf(SecretOfClass("cephfs", "node"), Credentials(users.Entities[config.Node])),
	}
}

// Secrets returns all Secrets with the users' keys: first the Secrets that StorageClasses refer to, then the Secrets to mount below
// --credentials-dir.
func Secrets(fsid string, users Users) []Object {
	own := CredentialsOf(fsid, users)
	return append(SecretsOfClasses(users), secretOf(controllerObject, own[controllerObject]),
		secretOf(nodeObject, own[nodeObject]))
}

// Objects returns all objects that a Kubernetes cluster needs, including the namespace.
func Objects(fsid string, clusterMap []byte, users Users) []Object {
	return append([]Object{
		{APIVersion: "v1", Kind: "Namespace", Metadata: Meta{
			Name: Namespace, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "privileged"}, // same labels as in deploy/
		}},
		{APIVersion: "v1", Kind: "ConfigMap", Metadata: metaOf(ConfigMap), Data: map[string]string{MapFile: string(clusterMap)}},
	}, Secrets(fsid, users)...)
}

// InNamespace returns the objects for CSI services that run in another namespace.
func InNamespace(namespace string, objects []Object) []Object {
	objects = slices.Clone(objects)
	for i, o := range objects {
		if o.Kind == "Namespace" {
			objects[i].Metadata.Name = namespace
		} else {
			objects[i].Metadata.Namespace = namespace
		}
	}
	return objects
}

// Manifest encodes objects as a YAML file for kubectl. It starts with a copy of the policy that protects the passphrase: `kubectl delete
// -k deploy/` removes the original, so without the copy a second run of that command would delete the namespace.
func Manifest(objects []Object) ([]byte, error) {
	const policy = "holdfast-keep-passphrase"
	out := bytes.NewBufferString(strings.ReplaceAll(deploy.PassphrasePolicy, policy, policy+"-with-secrets"))
	for _, object := range objects {
		data, err := yaml.Marshal(object)
		if err != nil {
			return nil, fmt.Errorf("encode %s %s: %w", object.Kind, object.Metadata.Name, err)
		}
		out.WriteString("---\n")
		out.Write(data)
	}
	return out.Bytes(), nil
}

// AllNodesGetPassphrase returns the value that the field of Users had for a result of Manifest.
func AllNodesGetPassphrase(manifest []byte) bool {
	return slices.ContainsFunc(bytes.Split(manifest, []byte("\n---\n")), func(document []byte) bool {
		var o Object
		return yaml.Unmarshal(document, &o) == nil && o.Metadata.Name == SecretOfClass("rbd", "node") && o.StringData[kms.Passphrase] != ""
	})
}
