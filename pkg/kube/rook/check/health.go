package check

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// checkVersions requires the exact version of Holdfast's image. Even a point release can use a type of key that older monitors cannot
// decode, and store a feature that keeps them from returning, as 20.2.4 does.
func (c *check) checkVersions() {
	for _, kind := range slices.Sorted(maps.Keys(c.ceph.versions)) {
		if !slices.Contains([]string{"mon", "mgr", "osd", "mds", "rgw", "overall"}, kind) && len(c.ceph.versions[kind]) > 0 {
			c.refuse(Unsupported, "Ceph", copyInstead, "it has daemons of the type %s", kind)
		}
	}
	texts := slices.Sorted(maps.Keys(c.ceph.versions["overall"]))
	if len(texts) != 1 {
		c.refuse(Unhealthy, "Ceph", "let Rook finish the upgrade", "its daemons have %d versions", len(texts))
		return
	}
	running, err := config.ParseVersion(texts[0])
	switch {
	case err != nil:
		c.refuse(Unrecognized, "Ceph", "use a released version of Ceph", "%v", err)
	case c.image.Major == 0: // that is an obstacle already
	case running.Compare(c.image) < 0:
		c.refuse(Preparation, "Ceph",
			fmt.Sprintf("upgrade it with Rook first: set spec.cephVersion.image of Rook's CephCluster to an image of Ceph %s", c.image),
			"it has version %s, and Holdfast's image has %s", running, c.image)
	case running.Compare(c.image) > 0:
		c.refuse(Preparation, "Holdfast's image", "use an image with Ceph "+running.String(),
			"it has Ceph %s, which is older than the cluster's %s", c.image, running)
	}
}

// checkHealth ignores warnings. Every cluster with ceph-csi's usual keys has three.
func (c *check) checkHealth() {
	pgs := c.ceph.status.PGMap
	switch unclean := pgs.PGs - pgs.Count(pgstate.State.Clean); {
	case !c.ceph.status.MgrMap.Available || pgs.IsEmpty():
		c.refuse(Unknown, "the placement groups", waitOrFix, "no manager has reported their state")
	case unclean > 0:
		c.refuse(Unhealthy, "the placement groups", waitOrFix, "%d of %d are not active and clean", unclean, pgs.PGs)
	case pgs.Count(pgstate.State.Damaged) > 0:
		c.refuse(Unhealthy, "the placement groups", waitOrFix, "%d are damaged", pgs.Count(pgstate.State.Damaged))
	}
	for _, code := range slices.Sorted(maps.Keys(c.ceph.status.Health.Checks)) {
		if found := c.ceph.status.Health.Checks[code]; found.Severity == "HEALTH_ERR" {
			c.refuse(Unhealthy, "Ceph", waitOrFix, "%s: %s", code, found.Summary.Message)
		}
	}
	for _, flag := range []string{"nodown", "pauserd", "pausewr"} {
		if slices.Contains(c.ceph.osdMap.Flags, flag) {
			c.refuse(Preparation, "Ceph", "unset the flag if it is no longer needed", "the flag %s would block clients during a restart", flag)
		}
	}
	for _, flag := range []string{"norecover", "nobackfill"} {
		if slices.Contains(c.ceph.osdMap.Flags, flag) {
			c.refuse(Preparation, "Ceph", "unset the flag if it is no longer needed", "the flag %s would keep data degraded after a restart", flag)
		}
	}
}

// nodeOf returns the name of the node to which Rook has bound a daemon, and checks that node.
func (c *check) nodeOf(d deployment) string {
	label := d.pod().NodeSelector[hostnameLabel]
	found := slices.DeleteFunc(slices.Clone(c.nodes), func(n node) bool { return label == "" || n.Metadata.Labels[hostnameLabel] != label })
	switch {
	case c.nodes == nil:
		return ""
	case label == "":
		c.refuse(Unrecognized, d.String(), copyInstead, "it is not bound to a node by the label %s", hostnameLabel)
		return ""
	case len(found) != 1:
		c.refuse(Unrecognized, d.String(), "give that label to exactly one node", "it selects %s by the label %s=%s",
			plural.Count(len(found), "node"), hostnameLabel, label)
		return ""
	}
	name := found[0].Metadata.Name
	if !slices.Contains(found[0].Status.Conditions, condition{"Ready", "True"}) {
		c.refuse(Unhealthy, "Node "+name, "repair the node", "it has daemons, and is not ready")
	} else if found[0].Spec.Unschedulable {
		c.refuse(Preparation, "Node "+name, "finish its maintenance, and uncordon it", "it has daemons, and is cordoned")
	}
	return name
}
