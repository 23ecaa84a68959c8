package devicesets

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// Devices describes the OSD's claims for a pod. The data claim must exist.
func (o *OSD) Devices() pods.ClaimDevices {
	devices := pods.ClaimDevices{UUID: o.UUID, Data: o.Data.Name, Encrypted: o.annotation(annotationEncrypted) != ""}
	if o.DB != nil {
		devices.DB = o.DB.Name
	}
	return devices
}

// Deployment returns the Deployment that formats or runs an OSD after Claims.Match, or nil if the OSD cannot have one now.
func (o *OSD) Deployment(objects pods.Cluster, sets []v1alpha1.DeviceSet) *appsv1.Deployment {
	host := o.annotation(annotationHost)
	if o.entry == nil || o.Data == nil || host == "" && !o.IsNew() && o.state() != stateStopped {
		return nil
	}
	set, r := o.Settings(sets), o.resize()
	restart := o.annotation(annotationMoved)
	if r.ExpandDBTo > 0 {
		restart = strings.TrimSpace(fmt.Sprint(restart, " for a DB of ", int64(r.ExpandDBTo)))
	}
	return objects.OSDOnClaim(pods.ClaimOSD{
		RestartedFor: restart,
		ClaimDevices: o.Devices(), ID: o.entry.ID, Set: set, Format: o.IsNew(), Fresh: o.state() == stateFresh, Host: host,
		Portable: o.isPortable(), Topology: o.topology(), ExpandTo: r.ExpandTo, Stopped: o.state() == stateStopped || r.Phase == phaseOffline,
	})
}

// Settings returns the OSD's set. For a set that has left the spec, it returns the last settings of its pods.
func (o *OSD) Settings(sets []v1alpha1.DeviceSet) v1alpha1.DeviceSet {
	set, exists := findSet(sets, o.Set)
	if !exists {
		_ = json.Unmarshal([]byte(o.annotation(annotationSettings)), &set) // without them, the cluster's settings apply
		set.Name = o.Set
	}
	return set
}

func findSet(sets []v1alpha1.DeviceSet, name string) (v1alpha1.DeviceSet, bool) {
	if i := slices.IndexFunc(sets, func(s v1alpha1.DeviceSet) bool { return s.Name == name }); i >= 0 {
		return sets[i], true
	}
	return v1alpha1.DeviceSet{}, false
}

// podSettingsOf returns the value of annotationSettings.
func podSettingsOf(set v1alpha1.DeviceSet) (string, error) {
	text, err := json.Marshal(map[string]any{
		"placement": set.Placement, "preparePlacement": set.PreparePlacement, "resources": set.Resources, "schedulerName": set.SchedulerName,
	})
	return string(text), err
}
