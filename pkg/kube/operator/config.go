package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// options holds the values of Ceph's options, keyed by section and name.
type options = admin.Options

// reservedOptions lists the options that spec.cephConfig must not set, because another field sets them or plans depend on them.
var reservedOptions = map[string]string{
	"ms_cluster_mode": "spec.network.connections.encryption", "ms_service_mode": "spec.network.connections.encryption",
	"ms_client_mode":           "spec.network.connections.encryption",
	"osd_crush_initial_weight": "spec.storage (Holdfast itself sets the weight of new OSDs)",
	"mon_osd_full_ratio":       "spec.storage.fullRatio", "mon_osd_backfillfull_ratio": "spec.storage.backfillFullRatio",
	"mon_osd_nearfull_ratio": "spec.storage.nearFullRatio",
}

// optionOutAfter is the option for how many seconds monitors wait before they mark a down OSD out.
const optionOutAfter = "mon_osd_down_out_interval"

// optionsOf returns the options of spec.cephConfig, plus those derived from other fields.
func optionsOf(spec v1alpha1.CephClusterSpec) (options, error) {
	if spec.DisruptionManagement.OSDOutAfter == "" {
		return spec.CephConfig, nil
	}
	after, err := time.ParseDuration(spec.DisruptionManagement.OSDOutAfter)
	if err != nil {
		return nil, fault.New(fault.Invalid, "spec.disruptionManagement.osdOutAfter: %w", err)
	}
	wanted := options{}
	for who, list := range spec.CephConfig {
		if _, twice := list[optionOutAfter]; twice {
			return nil, fault.New(fault.Invalid,
				"spec.cephConfig: option %s in section %s is managed by spec.disruptionManagement.osdOutAfter and cannot be set here",
				optionOutAfter, who)
		}
		wanted[who] = maps.Clone(list)
	}
	wanted["mon"] = workloads.WithEntry(wanted["mon"], optionOutAfter, strconv.Itoa(int(after.Seconds())))
	return wanted, nil
}

// reconcileConfig applies a cluster's options in the background, and returns the error of the last attempt for the current
// spec. It suppresses that error while no manager is active, because the monitors only know the options of manager modules once a manager
// has reported them.
func (c *clusterReconciler) reconcileConfig(
	cluster *v1alpha1.CephCluster, to ceph.Endpoint, as ceph.Credentials, seen observe.Observation,
) error {
	if !seen.HasQuorum() {
		return nil
	}
	wanted, err := optionsOf(cluster.Spec)
	if err != nil {
		return err
	}
	name := client.ObjectKeyFromObject(cluster)
	key, version := optionsJob(cluster, seen)
	storage := cluster.Spec.Storage.RookStorageFields
	_ = c.jobs.Do(key, version, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
		defer cancel()
		reached, err := c.Dialer.Dial(ctx, to, as)
		if err != nil {
			return err
		}
		refused, err := setOptions(ctx, reached, wanted)
		if !seen.Status.MgrMap.Available {
			refused = nil
		}
		c.configWarnings.Set("spec.cephConfig: ", refused)
		if err == nil {
			err = admin.EnsureDefaults(ctx, reached, config.FailoverOptions())
		}
		return errors.Join(admin.RestoreInitialWeight(ctx, reached), err, setRatios(ctx, reached, storage, seen.TotalOSDs() == 0))
	}, func() { c.observer.Notify(c.jobs.Lifetime, name) })
	if !seen.Status.MgrMap.Available {
		return nil
	}
	_, err = c.jobs.Result(key, version)
	return err
}

// optionsJob identifies the job that applies a cluster's options.
func optionsJob(cluster *v1alpha1.CephCluster, seen observe.Observation) (key, version string) {
	return "options of " + cluster.Name, fmt.Sprint(cluster.UID, cluster.Generation, seen.Status.MgrMap.Available)
}

// setOptions applies spec.cephConfig, and returns the reason for each option that Ceph refuses or that another field sets.
func setOptions(ctx context.Context, cluster ceph.Cluster, wanted options) (refused []string, err error) {
	allowed := options{}
	for who, list := range wanted {
		for name, value := range list {
			if field := reservedOptions[name]; field != "" {
				refused = append(refused, fmt.Sprintf("option %s in section %s is managed by %s and cannot be set here", name, who, field))
			} else {
				allowed[who] = workloads.WithEntry(allowed[who], name, value)
			}
		}
	}
	slices.Sort(refused)
	more, err := admin.EnsureOptions(ctx, cluster, allowed)
	if err != nil {
		err = fmt.Errorf("spec.cephConfig: %w", err)
	}
	return append(refused, more...), err
}

// setRatios applies the spec's ratios. Without them, a new cluster gets the reserve that fits its size.
func setRatios(ctx context.Context, cluster ceph.Cluster, spec v1alpha1.RookStorageFields, isNew bool) error {
	number := func(n json.Number) float64 { value, _ := n.Float64(); return value } // 0 if the field is not set
	wanted := admin.Ratios{NearFull: number(spec.NearFullRatio), BackfillFull: number(spec.BackfillFullRatio), Full: number(spec.FullRatio)}
	err := admin.EnsureRatios(ctx, cluster, wanted)
	if err == nil && isNew && wanted == (admin.Ratios{}) {
		err = admin.EnableReserve(ctx, cluster)
	}
	if err != nil {
		return fmt.Errorf("spec.storage.nearFullRatio, backfillFullRatio and fullRatio: %w", err)
	}
	return nil
}

func (c *clusterReconciler) reserveChecks(name client.ObjectKey) []health.Check {
	seen, _ := c.observer.Last(name)
	return seen.ReserveChecks(func(wanted admin.Ratios) string {
		return fmt.Sprintf("set spec.storage.nearFullRatio to %v, backfillFullRatio to %v and fullRatio to %v, once all OSDs are below the first",
			wanted.NearFull, wanted.BackfillFull, wanted.Full)
	})
}
