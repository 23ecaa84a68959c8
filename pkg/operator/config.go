package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// configKey is where the cluster keeps the options that spec.cephConfig has set, so that one that is taken out of it gets its default back.
const configKey = "holdfast/ceph-config"

// options are Ceph's, by who gets them.
type options map[string]map[string]string

// byField are the options that have fields of their own, or that plans count on.
var byField = map[string]string{
	"ms_cluster_mode": "spec.network.connections.encryption", "ms_service_mode": "spec.network.connections.encryption", "ms_client_mode": "spec.network.connections.encryption",
	"osd_crush_initial_weight": "spec.storage: new OSDs get their data by plans",
}

// optionOutAfter is how many seconds monitors wait until they call an OSD out that is down.
const optionOutAfter = "mon_osd_down_out_interval"

// optionsOf returns the options of spec.cephConfig, and those that other fields stand for.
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
			return nil, fault.New(fault.Invalid, "spec.cephConfig: %s of %s is set by spec.disruptionManagement.osdOutAfter", optionOutAfter, who)
		}
		wanted[who] = maps.Clone(list)
	}
	wanted["mon"] = with(wanted["mon"], optionOutAfter, strconv.Itoa(int(after.Seconds())))
	return wanted, nil
}

// configure has a cluster's options set, and returns what was wrong with them last.
func (c *clusters) configure(cluster *v1alpha1.CephCluster, to ceph.Endpoint, as ceph.Credentials, seen sight) error {
	if seen.Quorum == "" {
		return nil
	}
	wanted, err := optionsOf(cluster.Spec)
	if err != nil {
		return err
	}
	name := client.ObjectKeyFromObject(cluster)
	return c.jobs.do(c.life, "options of "+name.Name, fmt.Sprint(cluster.UID, cluster.Generation), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, lookLimit)
		defer cancel()
		reached, err := c.Dialer.Dial(ctx, to, as)
		if err != nil {
			return err
		}
		return setOptions(ctx, reached, wanted)
	}, func() { c.observer.tell(c.life, name) })
}

// setOptions sets the options that a person wants, and takes back those that are no longer wanted.
func setOptions(ctx context.Context, cluster ceph.Cluster, wanted options) error {
	for who, list := range wanted {
		for name := range list {
			if field := byField[name]; field != "" {
				return fault.New(fault.Invalid, "spec.cephConfig: %s of %s is set by %s", name, who, field)
			}
		}
	}
	had := options{}
	if err := ask(ctx, cluster, &had, map[string]any{"prefix": "config-key get", "key": configKey}); err != nil && !errors.Is(err, fault.NotFound) {
		return fmt.Errorf("read which options were set: %w", err)
	}
	if maps.EqualFunc(had, wanted, maps.Equal) {
		return nil
	}
	// If an option is refused, the next attempt must know which options may be set, and must not take any value for done.
	both := options{}
	for _, from := range []options{had, wanted} {
		for who, list := range from {
			for name := range list {
				both[who] = with(both[who], name, "(being set)")
			}
		}
	}
	if err := keep(ctx, cluster, configKey, both); err != nil {
		return err
	}
	for _, who := range slices.Sorted(maps.Keys(wanted)) {
		for _, name := range slices.Sorted(maps.Keys(wanted[who])) {
			if _, err := cluster.Mon(ctx, map[string]any{"prefix": "config set", "who": who, "name": name, "value": wanted[who][name]}, nil); err != nil {
				return fmt.Errorf("spec.cephConfig: set %s of %s: %w", name, who, err)
			}
		}
	}
	for _, who := range slices.Sorted(maps.Keys(had)) {
		for _, name := range slices.Sorted(maps.Keys(had[who])) {
			if _, stays := wanted[who][name]; stays {
				continue
			}
			if _, err := cluster.Mon(ctx, map[string]any{"prefix": "config rm", "who": who, "name": name}, nil); err != nil {
				return fmt.Errorf("spec.cephConfig: give %s of %s its default back: %w", name, who, err)
			}
		}
	}
	return keep(ctx, cluster, configKey, wanted)
}
