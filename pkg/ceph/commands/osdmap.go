package commands

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// OSDMap is the response to "osd dump".
type OSDMap struct {
	Epoch             int                          `json:"epoch"`
	FSID              string                       `json:"fsid"`
	Modified          string                       `json:"modified"`
	Flags             []string                     `json:"flags_set"`
	FullRatio         float64                      `json:"full_ratio"`
	BackfillFullRatio float64                      `json:"backfillfull_ratio"`
	NearFullRatio     float64                      `json:"nearfull_ratio"`
	RequireOSDRelease string                       `json:"require_osd_release"`
	OSDs              []OSD                        `json:"osds"`
	Pools             []Pool                       `json:"pools"`
	Profiles          map[string]map[string]string `json:"erasure_code_profiles"`
	// NodeFlags are the flags of CRUSH buckets, such as a host's noout, by the bucket's name.
	NodeFlags map[string][]string `json:"crush_node_flags"`
	// ClassFlags are the flags of device classes, by the class's name.
	ClassFlags map[string][]string `json:"device_class_flags"`
	// Blocklist has the time at which each entry expires, by the client's address.
	Blocklist map[string]string `json:"blocklist"`
}

// OSD is one OSD of the OSD map.
type OSD struct {
	ID     int      `json:"osd"`
	UUID   string   `json:"uuid"`
	Up     int      `json:"up"` // 0 or 1
	In     int      `json:"in"` // 0 or 1
	UpFrom int      `json:"up_from"`
	State  []string `json:"state"`
	// Address is where the OSD listens, or last listened: IP:PORT/NONCE.
	Address   string    `json:"public_addr"`
	Addresses Addresses `json:"public_addrs"`
}

// Destroyed reports whether the OSD was destroyed, which keeps its ID reserved for a replacement.
func (o OSD) Destroyed() bool { return slices.Contains(o.State, "destroyed") }

// Missing reports whether the OSD is down, although PGs are still mapped to it.
func (o OSD) Missing() bool { return o.In == 1 && o.Up != 1 && !o.NeverStarted() }

// NeverStarted reports whether the OSD is registered, but has never been up. It is "in", although it stores nothing.
func (o OSD) NeverStarted() bool { return o.Up != 1 && o.UpFrom == 0 }

// Pool is one pool of the OSD map.
type Pool struct {
	ID         int64  `json:"pool"`
	Name       string `json:"pool_name"`
	Type       uint8  `json:"type"`
	Flags      string `json:"flags_names"` // separated by commas
	Size       int    `json:"size"`
	MinSize    int    `json:"min_size"`
	PGs        int    `json:"pg_num"`
	Rule       int    `json:"crush_rule"`
	Profile    string `json:"erasure_code_profile"`
	MaxBytes   int64  `json:"quota_max_bytes"`
	MaxObjects int64  `json:"quota_max_objects"`
	Autoscaler string `json:"pg_autoscale_mode"`
	// Options are the pool's settings that differ from the default, such as compression_mode.
	Options map[string]any `json:"options"`
	// Applications has the keys and values of each application that is enabled on the pool.
	Applications map[string]map[string]string `json:"application_metadata"`
}

// OSDDump returns the current OSD map.
func OSDDump(ctx context.Context, c Conn) (OSDMap, error) {
	return monJSON[OSDMap](ctx, c, "osd dump", nil)
}

// OSDDumpAt returns an earlier OSD map, or fault.NotFound if the monitors do not have that epoch.
func OSDDumpAt(ctx context.Context, c Conn, epoch uint64) (OSDMap, error) {
	return monJSON[OSDMap](ctx, c, "osd dump", args{"epoch": epoch})
}

// ModifiedAt returns when the monitors proposed the map.
func (m OSDMap) ModifiedAt() (time.Time, error) {
	at, err := time.Parse("2006-01-02T15:04:05.999999-0700", m.Modified)
	if err != nil {
		return at, fmt.Errorf("read the time of OSD map %d: %w", m.Epoch, err)
	}
	return at, nil
}

// Pool returns the pool with the name.
func (m OSDMap) Pool(name string) (Pool, bool) {
	i := slices.IndexFunc(m.Pools, func(p Pool) bool { return p.Name == name })
	if i < 0 {
		return Pool{}, false
	}
	return m.Pools[i], true
}

// MayKeepDown reports whether the flag noup may apply to an OSD. The OSD map does not show which buckets and which class contain the OSD,
// so the flag counts on any of them.
func (m OSDMap) MayKeepDown(id int) bool {
	osd, _ := m.OSD(id)
	all := slices.Concat([][]string{m.Flags, osd.State}, slices.Collect(maps.Values(m.NodeFlags)), slices.Collect(maps.Values(m.ClassFlags)))
	return slices.Contains(slices.Concat(all...), "noup")
}

// OSD returns the OSD with the ID.
func (m OSDMap) OSD(id int) (OSD, bool) {
	i := slices.IndexFunc(m.OSDs, func(o OSD) bool { return o.ID == id })
	if i < 0 {
		return OSD{}, false
	}
	return m.OSDs[i], true
}

// OSDSetRatio sets the ratio "full", "backfillfull" or "nearfull".
func OSDSetRatio(ctx context.Context, c Conn, name string, ratio float64) error {
	return mon(ctx, c, "osd set-"+name+"-ratio", args{"ratio": ratio})
}
