package convert

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

const noImage = "the upstream Ceph image lacks holdfastd, so the cluster uses the same image as Holdfast's operator"

// optionalOfCluster lists the CephCluster fields that can be dropped without changing which data is stored on which disks.
const optionalOfCluster = `skipUpgradeChecks continueUpgradeAfterChecksEvenIfNotHealthy mon.failureDomainLabel mgr.hostNetwork
	network.connections.compression csi.skipUserCreation csi.readAffinity.crushLocationLabels
	dashboard.prometheusEndpoint dashboard.prometheusEndpointSSLVerify
	disruptionManagement.pgHealthCheckTimeout disruptionManagement.pgHealthyRegex
	disruptionManagement.manageMachineDisruptionBudgets disruptionManagement.machineDisruptionBudgetNamespace
	storage.allowDeviceClassUpdate storage.allowOsdCrushWeightUpdate storage.scheduleAlways storage.flappingRestartIntervalHours
	storage.osdMaxUpdatesInParallel storage.migration`

func (c clusterConverter) convertCluster(o *object) {
	if o == nil {
		c.refuse(c.configOverride,
			"the input has no CephCluster, but Ceph's options must become part of the CephCluster: pass it with another -f")
		if c.Values && len(c.objects) > 0 {
			c.warn(c.objects[0].source, "the input has no CephCluster, so the chart creates one that selects no disks")
		}
		return
	}
	spec := o.body
	if c.home == c.Namespace {
		c.warnBeside(o.source, "this is also Rook's namespace: while Rook runs, the operator cannot create objects whose names Rook has taken")
	}
	if c.InPlace {
		o.metadata.set("name", state.ClusterName)
	}
	c.dropRookMachinery(spec)
	c.convertNetwork(spec)
	if count := spec.get("mon", "count"); count.integer() == 2 || count.integer() == 4 {
		c.warn(spec.get("mon").set("count", int64(3)), "it becomes 3, because an even number of monitors survives no more failures than "+
			"one monitor less: with fewer than three nodes, set 1")
	}
	c.convertManagers(spec.get("mgr"))
	c.convertDashboard(spec.get("dashboard"))
	c.convertConfig(spec)
	c.checkRanges(spec.get("network"))
	c.dropGatewaySettings(spec)
	c.podPlacer.convertClusterPlacement(spec)
	c.exemptGateways(spec)
	c.diskConverter.convertStorage(spec.ensure("storage"))
	c.diskConverter.convertClaims(spec)
	c.reader.addMonitoringLabels(spec.get("labels").take("monitoring"))
	for _, field := range podSettings {
		for _, key := range spec.get(field).keys() {
			if strings.HasPrefix(key, "osd-") {
				c.warn(spec.get(field).take(key), "this key is dropped, because all OSDs use the settings under the key osd")
			} else if !slices.Contains(daemonKinds, key) && (key != "all" || field == "resources") {
				c.dropKey(spec.get(field), key, "Holdfast runs no such pods")
			}
		}
	}
	for _, key := range []string{"kernelMountOptions", "fuseMountOptions"} {
		if options := spec.get("csi", "cephfs").take(key); options != nil {
			c.mountOptions[key] = options
			c.note(options, Changed, "it becomes a parameter of each CephFS StorageClass in this input")
		}
	}
	if remove := spec.get("removeOSDsIfOutAndSafeToRemove"); remove.isTrue() {
		c.warn(remove, "the user who applies this field needs RBAC permission for the verb `approve` (docs/reference/operator-reference.md)")
	}
	if c.toolbox && !c.Values {
		spec.ensure("toolbox").set("enabled", true)
	}
	markOptional(spec, optionalOfCluster)
}

// dropRookMachinery removes the fields that configure Rook's own pods and procedures.
func (c clusterConverter) dropRookMachinery(spec *node) {
	c.drop(spec, "cephVersion", noImage)
	c.drop(spec, "dataDirHostPath", "Holdfast uses /var/lib/holdfast instead, because uninstalling Rook deletes this directory")
	if wipe := spec.get("cleanupPolicy", "wipeDevicesFromOtherClusters"); wipe.isTrue() {
		c.warnBeside(wipe, "turn this off in Rook before you create the new cluster: Rook would wipe Holdfast's OSDs on the disks that it "+
			"selects")
	}
	c.drop(spec, "cleanupPolicy", "deleting the cluster never erases its disks")
	c.drop(spec, "crashCollector logCollector", "daemons write their log messages and crash reports to the pod logs")
	c.drop(spec, "waitTimeoutForHealthyOSDInMinutes upgradeOSDRequiresHealthyPGs",
		"Holdfast restarts an OSD only when the state of the data allows it")
	c.drop(spec.get("mgr"), "allowMultiplePerNode", "two managers run on the same node only if the scheduler finds no other node")
	c.convertSecurity(spec.get("security"))
	if health := spec.get("healthCheck"); health != nil {
		timeout := health.get("daemonHealth", "mon").take("timeout")
		if timeout == nil || strings.Trim(timeout.str(), "0smh") == "" {
			c.drop(spec, "healthCheck", noProbes)
		} else {
			c.note(spec.take("healthCheck"), Changed, "only daemonHealth.mon.timeout is kept: "+noProbes)
			spec.ensure("healthCheck").ensure("daemonHealth").ensure("mon").put("timeout", timeout)
		}
	}
	if monitoring := spec.take("monitoring"); monitoring != nil {
		if on := monitoring.get("enabled"); on.isTrue() {
			c.monitoring.put("enabled", on)
		}
		c.note(monitoring, Dropped, "the operator creates no objects for Prometheus")
	}
	for _, key := range []string{"security", "external"} {
		if spec.get(key).isZero() {
			c.dropKey(spec, key, "it is not set")
		}
	}
}

// convertSecurity keeps the counters that renew the keys of daemons and CSI users.
func (c clusterConverter) convertSecurity(security *node) {
	c.dropFeature(security.take("keyRotation"), "Holdfast does not rotate the keys of encrypted OSDs")
	if security.get("kms").isZero() {
		c.drop(security, "kms", "it is not set")
	}
	cephx := security.get("cephx")
	c.drop(cephx, "rbdMirrorPeer", "Holdfast does not mirror pools, and a MirrorPeer gets no Ceph key")
	if ciphers := cephx.take("allowedCiphers"); !ciphers.isZero() {
		c.warn(ciphers, "this field is dropped: the monitors allow all key types (docs/guides/ceph-upgrades.md)")
	}
	c.drop(cephx.get("daemon"), "keyType", "daemons get the newest key type that all of them support")
	if keyType := cephx.get("csi", "keyType"); keyType.str() == "aes256k" {
		c.warnBeside(keyType, "a new cluster's nodes get this type only when keyGeneration renews their key (docs/guides/operator-keys.md)")
	}
}

const noProbes = "Holdfast has its own probes and health checks"

func (c clusterConverter) convertNetwork(spec *node) {
	network := spec.ensure("network")
	network.ensure("connections").ensure("encryption").setDefault("enabled", false) // Holdfast's default differs from Rook's
	if old := network.get("hostNetwork"); old.isTrue() && slices.Contains([]string{"", "host"}, network.get("provider").str()) {
		network.put("provider", newScalar(old.at, "host"))
		c.note(network.take("hostNetwork"), Changed, "it becomes provider: host")
	}
	if provider := network.get("provider"); provider.str() == "host" {
		c.warnBeside(provider, "monitors listen on the nodes' ports 3300 and 6789: while Rook runs, use placement.mon to choose other nodes "+
			"than those of Rook's monitors")
	}
}

// checkRanges requires CIDRs of one IP family. The CRD checks only their characters.
func (c clusterConverter) checkRanges(network *node) {
	family := network.get("ipFamily").str()
	for _, cidr := range slices.Concat(network.get("addressRanges", "public").list(), network.get("addressRanges", "cluster").list()) {
		prefix, err := netip.ParsePrefix(cidr.str())
		own := map[bool]string{true: "IPv4", false: "IPv6"}[prefix.Addr().Is4()]
		switch {
		case cidr.hasVariable() || network.get("ipFamily").hasVariable():
		case err != nil:
			c.refuse(cidr, "want a CIDR such as 10.1.0.0/24")
		case family != "" && family != own:
			c.refuse(cidr, "want ranges of one IP family, which is also that of network.ipFamily")
		default:
			family = own
		}
	}
}

func (c clusterConverter) convertManagers(mgr *node) {
	if count := mgr.get("count"); count.integer() > 2 {
		c.note(mgr.set("count", int64(2)), Changed, "Holdfast runs at most two managers")
	}
	mgr.get("modules").filter(func(module *node) bool {
		why := map[string]string{
			"rook":          "the module rook only works with Rook's operator",
			"pg_autoscaler": "Holdfast computes the number of PGs from each pool's policy",
			"balancer":      "plans balance the data",
			"dashboard":     "Holdfast's web page replaces Ceph's dashboard",
		}[module.get("name").str()]
		if why != "" {
			c.note(module, Dropped, "%s", why)
		}
		if slices.Contains([]string{"cephadm", "diskprediction_local", "k8sevents"}, module.get("name").str()) {
			c.warn(module, "this module is dropped, because Holdfast's image lacks it")
			return false
		}
		return why == ""
	})
}

func (c clusterConverter) convertDashboard(dashboard *node) {
	c.drop(dashboard, "ssl", "the web page always uses TLS")
	if enabled := dashboard.get("enabled"); enabled.isTrue() {
		c.note(enabled, Changed, "this field now enables Holdfast's web page instead of Ceph's dashboard")
	}
	for key, kind := range map[string]string{"port": "integer", "urlPrefix": "string"} {
		if n := dashboard.get(key); !n.isNull() {
			n.accepted = c.normalize(n, &schema{Type: kind})
		}
	}
}

func (c clusterConverter) noteMonitoring() {
	for _, key := range []string{"enabled", "createPrometheusRules"} {
		if !c.Values {
			c.warn(c.monitoring.get(key), "the manifests have no objects for Prometheus: apply deploy/monitoring, or convert with --values")
		}
	}
}
