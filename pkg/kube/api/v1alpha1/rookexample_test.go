package v1alpha1_test

import (
	"strings"
	"testing"
)

// rookExample has every field that Rook's example CephCluster sets or mentions, each as a spec of its own.
var rookExample = []string{
	"cephVersion: {image: ceph, allowUnsupported: true}", "dataDirHostPath: /var/lib/rook", "skipUpgradeChecks: true",
	"continueUpgradeAfterChecksEvenIfNotHealthy: true", "waitTimeoutForHealthyOSDInMinutes: 5", "upgradeOSDRequiresHealthyPGs: true",
	"mon: {count: 3, allowMultiplePerNode: true}", "mgr: {count: 2, allowMultiplePerNode: true, modules: [{name: rook, enabled: true}]}",
	"dashboard: {enabled: true, urlPrefix: /a, port: 1, ssl: true, prometheusEndpoint: a, prometheusEndpointSSLVerify: true}",
	"monitoring: {enabled: true, metricsDisabled: true, exporter: {perfCountersPrioLimit: 1, statsPeriodSeconds: 1}}",
	"network: {connections: {encryption: {enabled: true}, compression: {enabled: true}, requireMsgr2: true}}",
	"network: {provider: multus, selectors: {public: a, cluster: b}}", "network: {ipFamily: IPv6, dualStack: true}",
	"network: {multiClusterService: {enabled: true}}", "crashCollector: {disable: true, daysToRetain: 1}",
	"logCollector: {enabled: true, periodicity: weekly, maxLogSize: 1G}",
	"cleanupPolicy: {confirmation: '', sanitizeDisks: {method: quick, dataSource: zero, iteration: 1}, allowUninstallWithVolumes: true}",
	"placement: {all: {}, mon: {}, mgr: {}, osd: {}, prepareosd: {}, cleanup: {}}",
	"annotations: {all: {}, mon: {}, mgr: {}, osd: {}, exporter: {}, crashcollector: {}, cmdreporter: {}, clusterMetadata: {}}",
	"labels: {all: {}, mon: {}, mgr: {}, osd: {}, cleanup: {}, prepareosd: {}, exporter: {}, monitoring: {}, crashcollector: {}}",
	"resources: {mon: {}, mgr: {}, osd: {}, osd-hdd: {}, osd-ssd: {}, osd-nvme: {}, prepareosd: {}, mgr-sidecar: {}}",
	"resources: {crashcollector: {}, logcollector: {}, cleanup: {}, exporter: {}, cmd-reporter: {}}", "removeOSDsIfOutAndSafeToRemove: true",
	"priorityClassNames: {all: a, mon: a, mgr: a, osd: a, crashcollector: a}",
	"storage: {useAllNodes: true, useAllDevices: true, deviceFilter: a, allowDeviceClassUpdate: true, allowOsdCrushWeightUpdate: true}",
	"storage: {config: {crushRoot: a, metadataDevice: a, databaseSizeMB: '2048', osdsPerDevice: '2', encryptedDevice: 'true'}}",
	"storage: {nodes: [{name: a, deviceFilter: a, config: {}, devices: [{name: sdb, config: {osdsPerDevice: '2'}}]}]}",
	"storage: {scheduleAlways: true, onlyApplyOSDPlacement: true, flappingRestartIntervalHours: 1}",
	"storage: {fullRatio: 0.9, backfillFullRatio: 0.8, nearFullRatio: 0.7}",
	"disruptionManagement: {managePodBudgets: true, osdMaintenanceTimeout: 10}",
	"csi: {readAffinity: {enabled: true}, cephfs: {kernelMountOptions: a, fuseMountOptions: a}}",
	"healthCheck: {daemonHealth: {mon: {disabled: false, interval: 1s}, osd: {interval: 1s}, status: {disabled: false, interval: 1s}}}",
	"healthCheck: {livenessProbe: {mon: {}, mgr: {}, osd: {}}, startupProbe: {mon: {disabled: false}, mgr: {}, osd: {}}}",
}

func TestFieldsOfRooksExampleAreAcceptedOrRefusedWithAReason(t *testing.T) {
	cluster := servers(t)["CephCluster"]
	for _, spec := range rookExample {
		message := cluster.refuses(t, parse(t, manifest("CephCluster", spec)), nil)
		if strings.Contains(message, "unknown field") || strings.Contains(message, "failed rule") {
			t.Errorf("{%s} is refused without a reason: %s", spec, message)
		}
	}
}
