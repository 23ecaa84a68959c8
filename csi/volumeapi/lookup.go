package volumeapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Query selects the volumes or the snapshots that have a given name or ID.
type Query struct {
	Kind   string         // "volume" or "snapshot"
	Name   string         // a name or an ID
	Driver storage.Driver // "" for both drivers
	// Adopted makes the query also search the names of ceph-csi's volumes and snapshots if no other record matches. On a cluster that ceph-csi
	// has used, this search reads all records.
	Adopted bool
	// Condition makes the query also check that a volume's image or subvolume exists.
	Condition bool
}

// Condition is a volume's condition, as ListVolumes reports it.
type Condition struct {
	Abnormal bool   `json:"abnormal"`
	Message  string `json:"message"`
	Lost     bool   `json:"lost,omitempty"` // the data is missing
}

// ParseQuery reads a Query from the parameters of a URL.
func ParseQuery(v url.Values) (Query, error) {
	q := Query{
		Kind: v.Get("kind"), Name: v.Get("name"), Driver: storage.Driver(v.Get("driver")),
		Adopted: v.Get("adopted") == "true", Condition: v.Get("condition") == "true",
	}
	if q.Kind != "volume" && q.Kind != "snapshot" {
		return q, fault.New(fault.Invalid, "kind is %q: want volume or snapshot", q.Kind)
	}
	return q, nil
}

// Lookup returns the records that match the query. Its cost does not depend on the number of volumes. If a cluster could not be read,
// Lookup fails unless it has found a record by its ID, or by its name and driver: the intended record may be one that could not be read.
func (c *Client) Lookup(ctx context.Context, q Query) ([]Record, error) {
	parameters := url.Values{
		"kind": {q.Kind}, "name": {q.Name}, "driver": {string(q.Driver)},
		"adopted": {strconv.FormatBool(q.Adopted)}, "condition": {strconv.FormatBool(q.Condition)},
	}
	all, err := c.rpc.Call[Inventory](ctx, http.MethodGet, PathRecords+"?"+parameters.Encode(), nil)
	found := slices.DeleteFunc(all.Records, func(r Record) bool { // callers delete what is found, so the service is not trusted
		return r.Kind != q.Kind || r.Name != q.Name && r.ID != q.Name || q.Driver != "" && r.Driver != q.Driver
	})
	switch problems := strings.Join(all.Problems, "; "); {
	case err != nil || problems == "":
	case len(found) == 0:
		err = fault.New(fault.Unavailable, "look up %s %q: %s", q.Kind, q.Name, problems)
	case q.Driver == "" && found[0].ID != q.Name:
		err = fault.New(fault.Unavailable, "cannot check whether another %s is named %q: %s. Add --type rbd or --type cephfs",
			q.Kind, q.Name, problems)
	}
	return found, err
}

// Ready returns the ready volume or snapshot that has the name, or nil. An empty driver matches both drivers.
func (c *Client) Ready(ctx context.Context, kind string, driver storage.Driver, name string) (*Record, error) {
	found, err := c.Lookup(ctx, Query{Kind: kind, Name: name, Driver: driver, Adopted: true})
	if i := slices.IndexFunc(found, func(r Record) bool { return r.Name == name && r.State == "ready" }); i >= 0 {
		return &found[i], nil
	}
	return nil, err
}

// Counts holds the numbers of volumes and of encrypted objects.
type Counts struct {
	Volumes   map[storage.Driver]int `json:"volumes"`   // excludes volumes that are being created
	Encrypted map[string]int         `json:"encrypted"` // volumes and snapshots, by the ID of their KMS
}

// Counts counts the volumes. It reads only the records that have changed since the last call.
func (c *Client) Counts(ctx context.Context) (Counts, error) {
	return c.rpc.Call[Counts](ctx, http.MethodGet, PathCounts, nil)
}
