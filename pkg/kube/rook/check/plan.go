package check

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// mapAt returns a nested map, and creates it if it is missing.
func mapAt(m map[string]any, path ...string) map[string]any {
	for _, key := range path {
		next, exists := m[key].(map[string]any)
		if !exists {
			next = map[string]any{}
			m[key] = next
		}
		m = next
	}
	return m
}

// NameOf returns the name of one of a plan's objects.
func NameOf(object map[string]any) string { return fmt.Sprint(mapAt(object, "metadata")["name"]) }

// converted returns nil if the conversion has no such object.
func (c *check) converted(kind, name string) map[string]any {
	for _, o := range c.Plan.Objects {
		if o["kind"] == kind && NameOf(o) == name {
			return o
		}
	}
	return nil
}

// completePlan is only called for a cluster without obstacles.
func (c *check) completePlan() {
	c.Plan.FSID, c.Plan.LastMonitor = c.FSID, c.lastMonitor()
	for _, kind := range knownApps[:5] {
		for _, d := range c.daemons(kind) {
			c.Plan.Daemons = append(c.Plan.Daemons, c.plannedDaemon(kind, d))
		}
	}
	for _, o := range c.Plan.Objects {
		if slices.Contains([]any{"CephBlockPool", "CephFilesystem", "CephFilesystemSubVolumeGroup", "CephObjectStore", "CephObjectStoreUser"},
			o["kind"]) {
			mapAt(o, "metadata", "annotations")[state.AnnotationTakenOver] = "true"
		}
		c.Objects = append(c.Objects, o)
	}
	c.Token = TokenOf(c.Plan, state.Start)
}

// TokenOf returns the token that confirms a request.
func TokenOf(p state.Plan, request state.Request) string {
	text, _ := json.Marshal([]any{p, request}) // the objects were decoded from JSON
	return fmt.Sprintf("%x", sha256.Sum256(text))[:12]
}

func (c *check) plannedDaemon(kind string, d deployment) state.Daemon {
	planned := state.Daemon{
		Kind: kind, ID: d.daemonID(), Deployment: d.Metadata.Name, HostNetwork: d.pod().HostNetwork,
		Filesystem: d.Metadata.Labels[filesystemLabel],
	}
	if kind == "mon" || kind == "osd" {
		planned.Node = c.nodeOf(d)
	}
	if kind == "osd" && c.isEncrypted(d) {
		planned.EncryptedUUID = d.variable("ROOK_OSD_UUID")
	}
	if kind == "mon" {
		planned.Address, _, _ = net.SplitHostPort(c.endpoints()[planned.ID])
		planned.Dir = path.Dir(storeOf(d))
	}
	return planned
}

// lastMonitor returns the highest ID that Rook has used, also for a monitor that it has replaced. Rook counts from 0 for a.
func (c *check) lastMonitor() string {
	last := "a"
	count, _ := strconv.Atoi(c.configMap(endpointsName).Data["maxMonId"]) // without it, the present monitors decide
	for range min(count, 1<<16) {
		last = decide.NextID(last)
	}
	for id := range c.endpoints() {
		if cmp.Or(len(id)-len(last), cmp.Compare(id, last)) > 0 {
			last = id
		}
	}
	return last
}
