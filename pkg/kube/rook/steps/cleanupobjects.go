package steps

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Owner is a Helm release, or the resource of a GitOps tool.
type Owner struct {
	Tool      string `json:"tool"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// Helm is the Tool of a release that was installed by hand.
const Helm = "Helm release"

func (o Owner) String() string { return "the " + o.Tool + " " + o.Name }

// ownerOf returns nil for an object that nothing would restore.
func ownerOf(m metadata) *Owner {
	application, _, _ := strings.Cut(m.Annotations["argocd.argoproj.io/tracking-id"], ":")
	for _, o := range []Owner{
		{"Flux HelmRelease", m.Labels["helm.toolkit.fluxcd.io/namespace"], m.Labels["helm.toolkit.fluxcd.io/name"]},
		{"Flux Kustomization", m.Labels["kustomize.toolkit.fluxcd.io/namespace"], m.Labels["kustomize.toolkit.fluxcd.io/name"]},
		{"Argo CD application", "", cmp.Or(application, m.Labels["argocd.argoproj.io/instance"])},
		{Helm, m.Annotations["meta.helm.sh/release-namespace"], m.Annotations["meta.helm.sh/release-name"]},
		{"Argo CD application", "", instanceOf(m)},
	} {
		if o.Name != "" {
			return &o
		}
	}
	return nil
}

// instanceOf returns the label by which Argo CD 2 tracks objects. Rook's manifests set it too, to a fixed value.
func instanceOf(m metadata) string {
	if name := m.Labels["app.kubernetes.io/instance"]; name != "rook-ceph" || m.Labels["app.kubernetes.io/managed-by"] == "Helm" {
		return name
	}
	return ""
}

// object returns the remnant of an object whose deletion may wait for finalizers, but is not blocked by them.
func (c *cleanup) object(resource string, m metadata, s stage) Remnant {
	target := resource + "/" + m.Name
	return Remnant{Kind: Object, Name: target, Owner: ownerOf(m), stage: s, remove: func(ctx context.Context) error {
		return await(ctx, func() error { return c.client.Delete(ctx, target) }) // the API server enforces a deleted policy for another second
	}}
}

func (c *cleanup) findOperators(ctx context.Context) (found []Remnant, err error) {
	deployments, err := list[item](ctx, c.client, "deployments")
	for _, d := range deployments {
		r := c.object("deployment", d.Metadata, ofOthers)
		switch {
		case d.Metadata.Labels["app.kubernetes.io/name"] == "ceph-csi-operator":
			r.Stays = c.csi.neededBy
		case d.Metadata.Name != c.Plan.Operator.Name:
			continue
		case r.Owner != nil: // its chart also has ceph-csi's operator and definitions
			r.Stays = c.csi.neededBy
		}
		found = append(found, r)
	}
	return found, err
}

// findLeftovers returns the Secrets and ConfigMaps of Rook's daemons, and the copies of its Deployments.
func (c *cleanup) findLeftovers(ctx context.Context) (found []Remnant, err error) {
	existing, err := c.client.Run(ctx, nil, "get", "secrets,configmaps", "--output=name")
	if err != nil {
		return nil, err
	}
	copies, err := c.client.Run(ctx, nil, "get", "configmaps", "--selector="+state.Label+"=daemon", "--output=name")
	for _, target := range strings.Fields(c.entries[keyLeftovers] + " configmap/rook-ceph-pdbstatemap " + string(copies)) {
		if !slices.Contains(strings.Fields(string(existing)), target) {
			continue
		}
		resource, name, _ := strings.Cut(target, "/")
		r := c.object(resource, metadata{Name: name}, ofOthers)
		if strings.HasPrefix(name, cephCSISecrets) {
			r.Stays = c.csi.keysNeededBy
		}
		r.UsedBy = c.podsThat(func(p pod) bool {
			return p.Metadata.Namespace == c.Namespace() && slices.Contains(p.references(), target)
		})
		found = append(found, r)
	}
	return found, err
}

// podsThat leaves out the pods that the cleanup stops.
func (c *cleanup) podsThat(matches func(pod) bool) (names []string) {
	for _, p := range c.pods {
		if matches(p) && !c.csi.stops(p) {
			names = append(names, "the pod "+p.Metadata.Namespace+"/"+p.Metadata.Name)
		}
	}
	return names
}

// findDefinitions returns those of Rook and of ceph-csi. Deleting a definition deletes its objects in all namespaces.
func (c *cleanup) findDefinitions(ctx context.Context) (found []Remnant, err error) {
	definitions, err := list[item](ctx, c.client, "customresourcedefinitions")
	if err != nil {
		return nil, err
	}
	ofRook, err := listCustom[item](ctx, c.Takeover, rookGroup, "--all-namespaces")
	for _, d := range definitions {
		r := c.object("customresourcedefinition", d.Metadata, ofDefinitions)
		if r.Owner != nil && d.Metadata.Annotations["meta.helm.sh/release-name"] != "" { // Helm leaves it behind, with this mark
			r.Owner = nil
		}
		switch {
		case strings.HasSuffix(d.Metadata.Name, cephCSIGroup):
			r.Stays = c.csi.neededBy
		case !strings.HasSuffix(d.Metadata.Name, rookGroup):
			continue
		case len(ofRook) > 0:
			r.Stays = "Rook has the " + ofRook[0].Kind + " " + ofRook[0].Metadata.Namespace + "/" + ofRook[0].Metadata.Name
		}
		found = append(found, r)
	}
	return found, err
}

// pod has the fields that show what a pod uses.
type pod struct {
	Metadata metadata
	Spec     struct {
		Containers, InitContainers []container
		ImagePullSecrets           json.RawMessage
		Volumes                    []struct {
			Secret    struct{ SecretName string }
			ConfigMap reference
			Projected struct {
				Sources []struct{ Secret, ConfigMap reference }
			}
			HostPath struct{ Path string }
			CSI      struct{ Driver string }
		}
		NodeName string
	}
}

type container struct {
	Image   string
	EnvFrom []struct{ SecretRef, ConfigMapRef reference }
	Env     []struct {
		ValueFrom struct{ SecretKeyRef, ConfigMapKeyRef reference }
	}
}

type reference struct{ Name string }

// references returns the Secrets and ConfigMaps of a pod as RESOURCE/NAME.
func (p pod) references() (targets []string) {
	add := func(secret, configMap reference) {
		targets = append(targets, "secret/"+secret.Name, "configmap/"+configMap.Name)
	}
	for _, v := range p.Spec.Volumes {
		add(reference{v.Secret.SecretName}, v.ConfigMap)
		for _, source := range v.Projected.Sources {
			add(source.Secret, source.ConfigMap)
		}
	}
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		for _, from := range c.EnvFrom {
			add(from.SecretRef, from.ConfigMapRef)
		}
		for _, variable := range c.Env {
			add(variable.ValueFrom.SecretKeyRef, variable.ValueFrom.ConfigMapKeyRef)
		}
	}
	return targets
}
