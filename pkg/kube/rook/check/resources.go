package check

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

const install = "install it in Rook's namespace, without a cluster (docs/guides/rook-takeover.md)"

func (c *check) checkHoldfast() {
	const subject = "Holdfast's operator"
	if c.operators != nil && len(c.operators) == 0 {
		c.refuse(Preparation, subject, install, "it is not installed")
	}
	for _, o := range c.operators {
		if o.Metadata.Namespace != c.namespace {
			c.refuse(Preparation, subject, "if it has no cluster there, "+install+"; otherwise "+copyInstead,
				"it runs in the namespace %s, and there can be only one", o.Metadata.Namespace)
		}
	}
	for _, o := range c.ownClusters {
		c.refuse(Unsupported, "Holdfast's "+o.String(), copyInstead, "the operator already has this cluster, and runs only one")
	}
	if c.isOutdated {
		c.refuse(Preparation, subject, "upgrade it to the version of this program", "its image has no command for a take-over")
	}
	if len(c.ownIdentity) > 0 || c.configMap(OwnMonitorList).Metadata.Name != "" {
		c.refuse(Preparation, "Secret "+OwnIdentity, "if no data depends on that cluster, remove its objects (docs/guides/operator-runbooks.md)",
			"it or the ConfigMap %s belongs to an earlier cluster of Holdfast", OwnMonitorList)
	}
}

func (c *check) checkRookOperator() {
	switch {
	case c.rookOperators == nil:
	case len(c.rookOperators) != 1 || c.rookOperators[0].pod().ServiceAccountName == "":
		c.refuse(Unrecognized, "Rook's operator", copyInstead, "%d Deployments have its labels, instead of one with a service account",
			len(c.rookOperators))
	case c.rookOperators[0].Metadata.Namespace != c.namespace:
		c.refuse(Unsupported, "Rook's operator", copyInstead, "it runs in the namespace %s, where Holdfast cannot update ceph-csi's monitors",
			c.rookOperators[0].Metadata.Namespace)
	default:
		d := c.rookOperators[0]
		c.Plan.Operator = state.Operator{Namespace: d.Metadata.Namespace, Name: d.Metadata.Name,
			ServiceAccount: d.pod().ServiceAccountName}
	}
}

// own returns this cluster's resources of the known kinds. Only the users of an object store can be in other namespaces.
func (c *Cluster) own() []object {
	return slices.DeleteFunc(slices.Clone(c.resources), func(o object) bool {
		return !convert.HasKind(o.Kind) || o.Metadata.Namespace != c.namespace
	})
}

func (c *check) checkResources() {
	for _, o := range c.resources {
		switch {
		case o.Metadata.Namespace != c.namespace && o.Kind == "CephCluster":
			c.refuse(Unsupported, o.String(), copyInstead, "Rook has a second cluster in the namespace %s, which needs its operator",
				o.Metadata.Namespace)
		case o.Metadata.Namespace != c.namespace:
			c.refuse(Unsupported, o.String(), copyInstead, "it is in the namespace %s, and Holdfast reads only its own", o.Metadata.Namespace)
		case o.Kind == "CephNFS":
			c.refuse(Unsupported, o.String(), copyInstead, "Holdfast's NFS shares have other addresses and exports")
		case !convert.HasKind(o.Kind):
			c.refuse(Unsupported, o.String(), copyInstead, "Holdfast has no %s", o.Kind)
		default:
			c.checkResource(o)
		}
	}
	for _, policy := range c.networkPolicies {
		if policy.namesRooksDaemons() {
			c.refuse(Preparation, "NetworkPolicy "+policy.Metadata.Name, "remove the policy for the time of the take-over",
				"it allows connections with Rook's daemons by their labels, and would cut its pods off from Holdfast's")
		}
	}
	for _, o := range slices.Concat(c.resources, c.claims) {
		c.checkNotDeleted(o.String(), o.Metadata.DeletionTimestamp != "")
	}
	for _, name := range slices.Sorted(maps.Keys(c.certificates)) {
		if keys := c.certificates[name]; !slices.Contains(keys, "tls.crt") || !slices.Contains(keys, "tls.key") {
			c.refuse(Preparation, "Secret "+name, "name a Secret of the type kubernetes.io/tls in the store's gateway.sslCertificateRef",
				"it lacks the entries tls.crt and tls.key, which Holdfast's gateways read")
		}
	}
	c.checkNotDeleted("ConfigMap "+endpointsName, c.configMap(endpointsName).Metadata.DeletionTimestamp != "")
	c.checkNotDeleted("Secret "+identityName, slices.Contains(c.secret, kubectl.BeingDeleted))
	for _, key := range []string{"fsid", "mon-secret", "ceph-secret"} {
		if c.secret != nil && !slices.Contains(c.secret, key) {
			c.refuse(Unrecognized, "Secret "+identityName, "restore the Secret as Rook's guide to disaster recovery describes",
				"it lacks the entry %s", key)
		}
	}
}

func (c *check) checkNotDeleted(subject string, isDeleted bool) {
	if isDeleted {
		c.refuse(Unhealthy, subject, "wait for Rook if that was intended; otherwise follow Rook's guide to disaster recovery at once",
			"it is being deleted")
	}
}

// resourceOf decodes a resource. Its values are zero if that fails, which is an obstacle.
func (c *check) resourceOf(o object) (r rookResource) {
	if err := json.Unmarshal(o.raw, &r); err != nil {
		c.refuse(Unrecognized, o.String(), copyInstead, "it has an unknown form: %v", err)
	}
	return r
}

func (c *check) checkResource(o object) {
	r := c.resourceOf(o)
	if r.Spec.CleanupPolicy.Confirmation != "" {
		c.refuse(Preparation, o.String(), "clear spec.cleanupPolicy.confirmation",
			"its cleanupPolicy is confirmed, so Rook would erase all disks if the object were deleted")
	}
	var cephx struct{ AllowedCiphers []string }
	if json.Unmarshal(r.Spec.Security.Cephx, &cephx) == nil && len(cephx.AllowedCiphers) > 0 && !slices.Contains(cephx.AllowedCiphers, "aes") {
		c.refuse(Preparation, o.String(), "add aes to spec.security.cephx.allowedCiphers",
			"the monitors refuse keys of the type aes, which Holdfast's nodes need for older kernels")
	}
	switch {
	case r.Status.Phase != "Ready":
		c.refuse(Unhealthy, o.String(), letRookWork, "its phase is %s", cmp.Or(r.Status.Phase, "not set"))
	case r.Status.ObservedGeneration != o.Metadata.Generation:
		c.refuse(Unhealthy, o.String(), letRookWork, "Rook has not applied its last change")
	}
	if behind := c.outdatedKeys(o, r); len(behind) > 0 {
		c.refuse(Unhealthy, o.String(), letRookWork, "the rotation of these keys is not finished: %s", strings.Join(behind, ", "))
	}
}

// outdatedKeys compares the generations in a status with those that the spec, or the CephCluster's spec, asks for.
func (c *check) outdatedKeys(o object, r rookResource) (behind []string) {
	var wanted, reached map[string]keyGeneration
	if o.Kind == "CephClient" { // it has one key, which only its own spec rotates
		wanted, reached = generationsOf(wrapped("client", r.Spec.Security.Cephx)), generationsOf(wrapped("client", r.Status.Cephx))
	} else {
		wanted, reached = generationsOf(c.rookCluster().Spec.Security.Cephx), generationsOf(r.Status.Cephx)
	}
	for _, key := range slices.Sorted(maps.Keys(reached)) {
		request, hasOwn := wanted[key]
		if !hasOwn && slices.Contains([]string{"admin", "mon", "mgr", "osd", "crashCollector", "cephExporter"}, key) {
			request = wanted["daemon"]
		}
		if request.KeyRotationPolicy == "KeyGeneration" && reached[key].KeyGeneration < request.KeyGeneration && key != "peerToken" {
			behind = append(behind, key)
		}
	}
	return behind
}

func wrapped(key string, value json.RawMessage) json.RawMessage {
	text, _ := json.Marshal(map[string]json.RawMessage{key: value}) // the value was decoded before
	return text
}

// generationsOf skips the entries of another form, such as allowedCiphers.
func generationsOf(cephx json.RawMessage) map[string]keyGeneration {
	var entries map[string]json.RawMessage
	_ = json.Unmarshal(cephx, &entries) // it may be missing
	all := map[string]keyGeneration{}
	for key, entry := range entries {
		var g keyGeneration
		if json.Unmarshal(entry, &g) == nil {
			all[key] = g
		}
	}
	return all
}

func (c *check) rookCluster() rookResource {
	own := c.own()
	return c.resourceOf(own[slices.IndexFunc(own, func(o object) bool { return o.Kind == "CephCluster" })]) // Survey requires one
}

// oldestRook is the minor version of the first release of Rook 1 whose objects and directories are known. A later release passes if the
// other checks recognize all its objects.
const oldestRook = 20

func isKnownRook(version string) bool {
	var minor int
	_, err := fmt.Sscanf(version, "v1.%d.", &minor)
	return err == nil && minor >= oldestRook
}

// knownApps are the values of the label app of Rook's Deployments, without their prefix.
var knownApps = []string{"mon", "mgr", "osd", "mds", "rgw", "crashcollector", "exporter", "tools"}

func (c *check) checkDeployments() {
	for _, d := range c.deployments {
		app := strings.TrimPrefix(d.Metadata.Labels["app"], "rook-ceph-")
		switch version := d.Metadata.Labels["rook-version"]; {
		case !slices.Contains(knownApps, app):
			c.refuse(Unrecognized, d.String(), copyInstead, "it is part of Rook's cluster, but Holdfast has no such daemon")
		case !slices.Contains(knownApps[:5], app):
		case !strings.HasPrefix(version, "v1."):
			c.refuse(Unrecognized, "Rook", copyInstead, "it has written Deployments with the version %s", cmp.Or(version, "unknown"))
		case !isKnownRook(version):
			c.refuse(Preparation, "Rook", fmt.Sprintf("upgrade it to 1.%d or later, and wait until it has updated all daemons", oldestRook),
				"it has written Deployments with the version %s", version)
		case len(slices.DeleteFunc(c.daemons(app), func(other deployment) bool { return other.daemonID() != d.daemonID() })) > 1:
			c.refuse(Unrecognized, d.String(), letRookWork, "another Deployment runs the same daemon")
		case d.Status.ReadyReplicas == 0:
			c.refuse(Unhealthy, d.String(), letRookWork, "it has no ready pod")
		}
	}
}
