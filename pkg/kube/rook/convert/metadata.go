package convert

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var (
	// bookkeeping matches the labels and annotations by which tools track the objects that they own.
	bookkeeping = regexp.MustCompile(`^(kubectl\.kubernetes\.io/|(meta\.)?helm\.sh/|[a-z]+\.toolkit\.fluxcd\.io/name(space)?$|` +
		`argocd\.argoproj\.io/(tracking-id|instance)$|app\.kubernetes\.io/(managed-by|instance)$|([a-z]+\.)*(rook|holdfast)\.io/)`)
	objectName = regexp.MustCompile(`^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$`)
)

// convertMetadata keeps an object's name, and the labels and annotations that the user set. It returns false if it has refused them.
func (c *conversion) convertMetadata(o *object) bool {
	metadata := o.metadata
	if !c.normalize(metadata, c.schemas["metadata"]) {
		return false
	}
	if namespace := metadata.take("namespace"); namespace.str() != c.Namespace && o.driver == "" {
		c.note(namespace, Changed, "the object moves to the namespace %s", c.Namespace)
	}
	c.drop(metadata, "uid resourceVersion generation creationTimestamp deletionTimestamp deletionGracePeriodSeconds selfLink "+
		"managedFields finalizers ownerReferences", "this field only applies to the existing object")
	for _, field := range []string{"labels", "annotations"} {
		for _, key := range metadata.get(field).keys() {
			if bookkeeping.MatchString(key) {
				c.dropKey(metadata.get(field), key, "this field only applies to the existing object")
			}
		}
	}
	c.checker.check(metadata, c.schemas["metadata"])
	name := metadata.get("name")
	if name != nil && !name.hasVariable() && (!objectName.MatchString(name.str()) || len(name.str()) > 253) {
		c.refuse(name, "want a name of lowercase letters, digits, '-' and '.'; if this is a template, render it first")
	}
	return name != nil
}

// refuseForeignStorage refuses the objects of another Rook cluster, which has its own namespace. Unless a release has set c.home, the first
// object with a namespace does, so the CephCluster must come first. Only the users of an object store may be in any namespace.
func (c *conversion) refuseForeignStorage() {
	for _, o := range c.objects {
		own := o.metadata.get("namespace")
		if o.driver != "" || o.kind == "CephObjectStoreUser" || !isLabel(own.str()) {
			continue
		}
		if c.home = cmp.Or(c.home, own.str()); own.str() != c.home {
			c.refuse(own, "the %s belongs to another Ceph cluster than the one in the namespace %s: convert each cluster separately",
				o.kind, c.home)
		}
	}
}

// protect adds the annotations that stop Helm, Argo CD and Flux from deleting an object.
func protect(metadata *node) {
	const syncOptions = "argocd.argoproj.io/sync-options"
	annotations := metadata.ensure("annotations")
	others := slices.DeleteFunc(strings.Split(annotations.get(syncOptions).str(), ","), func(option string) bool {
		name, _, _ := strings.Cut(strings.TrimSpace(option), "=")
		return name == "" || name == "Prune" || name == "Delete"
	})
	annotations.set(syncOptions, strings.Join(append([]string{"Prune=false,Delete=false"}, others...), ","))
	annotations.set("helm.sh/resource-policy", "keep")
	annotations.set("kustomize.toolkit.fluxcd.io/prune", "disabled")
}
