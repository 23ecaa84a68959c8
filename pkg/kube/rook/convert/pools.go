package convert

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// isBuiltInPool reports whether an object configures one of the pools that Ceph creates for itself.
func (c *poolConverter) isBuiltInPool(o *object) bool {
	names := []string{".mgr", "device_health_metrics", ".rgw.root", ".nfs"}
	if o.kind != "CephBlockPool" || !slices.Contains(names, o.body.get("name").str()) {
		return false
	}
	c.note(o.source, Dropped, "the pool %s belongs to Ceph, and Holdfast manages it", o.body.get("name").str())
	return true
}

// convertStorageObject rewrites the spec of a pool, file system, object store, group or user.
func (c *poolConverter) convertStorageObject(o *object) {
	spec := o.body
	switch o.kind {
	case "CephBlockPool":
		if spec.get("name").str() == o.name() {
			c.drop(spec, "name", "the pool is always named after its CephBlockPool object")
		}
		c.convertPool(spec, o.name(), o.kind)
	case "CephFilesystem":
		c.convertPool(spec.get("metadataPool"), o.name()+"-metadata", o.kind)
		for i, pool := range spec.get("dataPools").list() {
			c.convertPool(pool, o.name()+"-"+cmp.Or(pool.get("name").str(), fmt.Sprint("data", i)), o.kind)
		}
		c.dropDisabledMirroring(spec)
		c.drop(spec, "statusCheck", noProbes)
		c.drop(spec, "preserveFilesystemOnDelete preservePoolsOnDelete", "deleting the object never deletes the file system or its pools")
		c.convertDaemons(spec.get("metadataServer"))
	case "CephObjectStore":
		c.convertObjectStore(spec)
	case "CephFilesystemSubVolumeGroup":
		if id := spec.get("clusterID").str(); id != "" {
			c.groups[id] = spec
		}
		c.checkSizes(spec.get("quota"))
		if spec.get("pinning").isEmpty() {
			c.note(spec.ensure("pinning").set("distributed", int64(1)), Added, "it is Rook's default")
		}
	case "CephObjectStoreUser":
		c.drop(spec, "clusterNamespace", "the user and its Secret move to the store's namespace")
		for _, key := range []string{"maxSize", "maxObjects"} {
			if quota := spec.get("quotas", key); zeroQuota.MatchString(quota.str()) {
				c.refuse(quota, "in Rook, 0 lets the user store nothing, and in Holdfast it means no limit: set 1, or remove this field")
			}
		}
		c.checkSizes(spec.get("quotas", "maxSize"))
		if buckets := spec.get("quotas", "maxBuckets"); buckets.str() == "0" {
			c.warn(spec.get("quotas").take("maxBuckets"), "in Rook, 0 means no limit; the user can now create 1000 buckets")
		}
		c.warnBeside(spec.get("keys"), "copy these Secrets to the namespace %s", c.Namespace)
		c.warnBeside(o.metadata.get("name"), "applications need the user's new Secret, ceph-object-user-%s-%s in the namespace %s",
			spec.get("store").str(), o.name(), c.Namespace)
	case "CephClient":
		c.dropFeature(spec.take("security"), "Holdfast does not rotate the keys of CephClients")
		if spec.get("name").str() == o.name() {
			c.drop(spec, "name", "the user is always named after its CephClient object")
		}
		if c.InPlace {
			spec.setDefault("secretName", "rook-ceph-client-"+o.name())
		}
		c.warnBeside(o.metadata.get("name"), "applications need the user's new Secret in the namespace %s", c.Namespace)
	}
}

func (c *poolConverter) convertDaemons(daemons *node) {
	c.drop(daemons, "livenessProbe startupProbe readinessProbe", noProbes)
	c.podPlacer.convertPlacement(daemons.get("placement"))
}

func (c *poolConverter) convertObjectStore(spec *node) {
	c.convertPool(spec.get("metadataPool"), "", "")
	c.convertPool(spec.get("dataPool"), "", "")
	c.drop(spec, "healthCheck", noProbes)
	c.drop(spec, "preservePoolsOnDelete", "deleting the object never deletes its pools")
	gateway := spec.get("gateway")
	c.convertDaemons(gateway)
	c.warnBeside(gateway.get("sslCertificateRef"), "create this Secret in the namespace %s, with the type kubernetes.io/tls", c.Namespace)
	c.convertGatewayNetwork(gateway)
	if gateway.get("port").isZero() && !gateway.get("securePort").isZero() {
		gateway.set("port", int64(0)) // Holdfast's default would open a port without TLS
	}
	markOptional(spec, `defaultRealm allowUsersInNamespaces gateway.type gateway.allNodes gateway.dashboardEnabled gateway.opsLogSidecar
		gateway.service gateway.disableMultisiteSyncTraffic gateway.readAffinity`)
}

const mirrorAdvice = "Mirrors need no daemon: each peer's Secret becomes a MirrorPeer with a new token, snapshotSchedules and " +
	"VolumeReplications become spec.mirror of a VolumeProtection, and a VolumeRestore with fromMirror promotes a copy. " +
	"Both clusters need Holdfast, and the first transfer sends everything"

func (c *poolConverter) dropDisabledMirroring(spec *node) {
	if !spec.get("mirroring", "enabled").isTrue() {
		c.drop(spec, "mirroring", "it is not enabled")
	}
}

// convertPool rewrites the fields that all pools have.
func (c *poolConverter) convertPool(pool *node, name, kind string) {
	if pool == nil {
		return
	}
	c.pools[name] = kind
	c.dropDisabledMirroring(pool)
	c.drop(pool, "statusCheck", noProbes)
	c.drop(pool, "application", "Holdfast sets each pool's application tag automatically")
	parameters := pool.get("parameters")
	c.checker.dropMisplacedPoolOptions(pool)
	c.convertPGSettings(pool)
	if replicated := pool.get("replicated"); replicated.get("replicasPerFailureDomain").integer() <= 1 {
		c.drop(replicated, "subFailureDomain", "Rook reads it only if replicasPerFailureDomain is at least 2")
	}
	c.convertMinSize(pool, parameters.take("min_size"))
	if mode := pool.take("compressionMode"); mode != nil {
		pool.ensure("parameters").put("compression_mode", mode)
		c.note(mode, Changed, "it becomes parameters.compression_mode")
	}
	if bytes := pool.get("quotas").take("maxBytes"); bytes.isZero() || pool.get("quotas", "maxSize") != nil {
		c.note(bytes, Dropped, "it has no effect")
	} else {
		pool.get("quotas").put("maxSize", newScalar(bytes.at, fmt.Sprint(bytes.value)))
		c.note(bytes, Changed, "it becomes quotas.maxSize")
	}
	if pool.get("erasureCoded").isZero() {
		c.drop(pool, "erasureCoded", "it is not set")
	}
	switch replicated := pool.get("replicated"); {
	case replicated.get("size").isZero() && !hasAny(replicated, "hybridStorage"):
		c.drop(pool, "replicated", "it has no size")
	case replicated.get("size").integer() == 1 && replicated.get("requireSafeReplicaSize") == nil:
		c.note(replicated.set("requireSafeReplicaSize", false), Added, "this field is set to false (Rook's default), because a pool of size 1 "+
			"is rejected otherwise")
	}
	if pool.get("failureDomain") == nil && hasAny(pool, "replicated erasureCoded") {
		c.note(pool.set("failureDomain", "host"), Added,
			"Rook's default failure domain is host, while Holdfast's default depends on the number of nodes")
	}
	c.checkFailureDomain(pool)
	c.checkSizes(pool.get("quotas", "maxSize"), pool.get("policy", "bytes"))
	if domain := pool.get("failureDomain"); domain.str() == "host" && c.diskConverter.hasPortableOSDs() {
		c.warn(domain, "each portable OSD is a host of its own, so copies can share a node: with enough zones, set zone")
	}
	if domain := pool.get("failureDomain"); domain.str() == "osd" {
		c.osdDomain = domain
	}
	if class := pool.get("deviceClass"); class.str() == "ssd" {
		c.warn(class, "unlike in Rook, this class includes NVMe disks: to exclude any, set their config.deviceClass to nvme in the CephCluster")
	} else if class.str() == "nvme" {
		c.nvmePool = cmp.Or(c.nvmePool, class)
		if c.find("CephCluster", "") == nil {
			c.warn(class, "Ceph classifies NVMe disks as ssd: set config.deviceClass for those disks in the CephCluster")
		}
	}
	markOptional(pool, "enableRBDStats enableCrushUpdates erasureCoded.algorithm")
}

// checkFailureDomain refuses the types of buckets that the CRUSH map of a new cluster lacks. The operator would wait for them for ever.
func (c *poolConverter) checkFailureDomain(pool *node) {
	types, known := crush.DefaultTypes(), true
	domain, sub := pool.get("failureDomain"), pool.get("replicated", "subFailureDomain")
	for _, n := range []*node{domain, sub, pool.get("policy", "failure_domain")} {
		if n.hasVariable() {
			known = false
		} else if n != nil && !slices.Contains(types, n.str()) {
			c.refuse(n, "want a type of the CRUSH map, in lower case: %s", strings.Join(types, ", "))
			known = false
		}
	}
	inner := cmp.Or(sub.str(), "host")
	if known && pool.get("replicated", "replicasPerFailureDomain").integer() > 1 && types.Wider(inner, domain.str()) {
		c.refuse(cmp.Or(sub, domain), "want a subFailureDomain that is narrower than the failureDomain, as host is narrower than room")
	}
}

// checkSizes refuses sizes that have the form that the CRDs require, but do not fit into 63 bits.
func (c *poolConverter) checkSizes(sizes ...*node) {
	for _, size := range sizes {
		if _, err := storage.ParseBytes(size.str()); err != nil && digits.MatchString(size.str()) && !size.hasVariable() {
			c.refuse(size, "want a size below 8 EiB, such as 10Gi")
		}
	}
}

var digits = regexp.MustCompile(`^[0-9]`)

var zeroQuota = regexp.MustCompile(`^[0.]+[A-Za-z]*$`)

// convertMinSize drops a pool's min_size, unless the pool would then accept writes with fewer copies or chunks than before.
func (c *poolConverter) convertMinSize(pool, minSize *node) {
	number := func(keys ...string) int { return int(pool.get(keys...).integer()) }
	computed := placement.ErasureMinSize(number("erasureCoded", "dataChunks"), number("erasureCoded", "codingChunks"))
	if size := number("replicated", "size"); size > 0 {
		computed = placement.Grouping{Copies: number("replicated", "replicasPerFailureDomain")}.MinSize(size)
		if minSize == nil {
			c.defaultSizes = append(c.defaultSizes, placement.Copies{Size: size, MinSize: computed})
		}
	}
	if given, err := strconv.Atoi(fmt.Sprint(minSize.plain())); err == nil && computed > 0 && given > computed {
		c.refuse(minSize, lowerMinSize, computed)
		return
	}
	c.warn(minSize, "it is dropped, because Holdfast computes min_size from the number of copies or chunks")
}

const lowerMinSize = "Holdfast would use a min_size of %d, so a pool would accept writes with less redundancy: " +
	"add a copy or a coding chunk, or remove this field to accept that"

// convertDefaultMinSize is convertMinSize for the option osd_pool_default_min_size, which Ceph limits to each pool's size.
func (c *poolConverter) convertDefaultMinSize(option *node) {
	given, _ := strconv.Atoi(fmt.Sprint(option.plain()))
	for _, pool := range c.defaultSizes {
		if min(given, pool.Size) > pool.MinSize {
			c.refuse(option, lowerMinSize, pool.MinSize)
			return
		}
	}
	c.warn(option, "it has no effect on Holdfast's pools, whose min_size is computed from the number of copies or chunks")
}
