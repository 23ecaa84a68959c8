package commands

import "context"

// Versions counts the running daemons by version. The outer map is keyed by the kind of daemon ("mon", "osd", ..., and "overall" for all
// kinds), and the inner map by the output of `ceph --version`. OSDs that are down are not counted.
func Versions(ctx context.Context, c Conn) (map[string]map[string]int, error) {
	return monJSON[map[string]map[string]int](ctx, c, "versions", nil)
}

// RequireOSDRelease rejects OSDs that are older than a release, such as "reef". It cannot be undone. Without force, Ceph refuses while
// no OSD is up.
func RequireOSDRelease(ctx context.Context, c Conn, release string, force bool) error {
	return mon(ctx, c, "osd require-osd-release", args{"release": release, "yes_i_really_mean_it": force})
}

// MgrMap is the response to "mgr dump".
type MgrMap struct {
	Available bool   `json:"available"`
	ActiveGID uint64 `json:"active_gid"` // changes when another process becomes the active manager
}

// MgrDump returns the manager map.
func MgrDump(ctx context.Context, c Conn) (MgrMap, error) {
	return monJSON[MgrMap](ctx, c, "mgr dump", nil)
}

// MonStat returns nil if the monitors have a quorum and accept the connection's key.
func MonStat(ctx context.Context, c Conn) error { return mon(ctx, c, "mon stat", nil) }

// OSDCreate adds an OSD whose key the monitors already have. Repeating it with the same ID and UUID changes nothing.
func OSDCreate(ctx context.Context, c Conn, uuid string, id int) error {
	return mon(ctx, c, "osd new", args{"uuid": uuid, "id": id})
}
