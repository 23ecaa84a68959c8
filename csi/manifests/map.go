package manifests

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// Map adds a cluster to the given cluster map (config.json, in ceph-csi's format), or updates the cluster's monitors. The given map may be
// empty, and its other entries stay unchanged. StorageClasses without a clusterID keep using their current cluster. A cluster that is added
// later therefore serves only the StorageClasses that name it.
func Map(old []byte, fsid string, monitors []string) ([]byte, error) {
	return upsertEntry(old, fsid, monitors, config.SubvolumeGroup, func(entry map[string]any, others []map[string]any) error {
		if !slices.ContainsFunc(others, func(e map[string]any) bool { return e[whenNamed] != true }) {
			delete(entry, whenNamed)
		} else if entry["monitors"] == nil {
			entry[whenNamed] = true
		}
		return nil
	})
}

// MapIsolated returns the cluster map of a client whose Ceph users are limited to one RADOS namespace, and to the subvolume group of the
// same name.
func MapIsolated(fsid string, monitors []string, namespace string) ([]byte, error) {
	return upsertEntry(nil, fsid, monitors, namespace, func(entry map[string]any, _ []map[string]any) error {
		entry["rbd"], entry["isolated"] = map[string]any{"radosNamespace": namespace}, true
		return nil
	})
}

// whenNamed marks entries that are only used by StorageClasses that name their clusterID. All other StorageClasses use the entry without
// this mark.
const whenNamed = "whenNamed"

// MapGroup adds a CephFS subvolume group under its own ID, as if it were a cluster. Groups of the same name in several file systems may
// share an ID.
func MapGroup(old []byte, id string, monitors []string, filesystem, group string) ([]byte, error) {
	return upsertEntry(old, id, monitors, group, func(entry map[string]any, _ []map[string]any) error {
		in, _ := entry["cephFS"].(map[string]any)
		if in["subvolumeGroup"] != group {
			return fault.New(fault.Precondition, "the clusterID %s is already used by another cluster in %s: choose another", id, MapFile)
		}
		if names, _ := in["fsNames"].([]any); !slices.Contains(names, any(filesystem)) {
			in["fsNames"] = append(names, filesystem)
		}
		entry[whenNamed] = true
		return nil
	})
}

// WithReadLocations sets the CRUSH locations of the nodes that read from the nearest copy, for a cluster and its subvolume groups. An empty
// map turns that off.
func WithReadLocations(old []byte, fsid string, locations map[string]string) ([]byte, error) {
	const key = "readLocations"
	var entries []map[string]any
	if err := json.Unmarshal(old, &entries); err != nil {
		return nil, fault.New(fault.Invalid, "%s is not a list of clusters: %w", MapFile, err)
	}
	at := slices.IndexFunc(entries, func(e map[string]any) bool { return e["clusterID"] == fsid })
	for _, e := range entries {
		switch {
		case at < 0 || !reflect.DeepEqual(e["monitors"], entries[at]["monitors"]):
		case len(locations) == 0:
			delete(e, key)
		default:
			e[key] = locations
		}
	}
	return encodeMap(entries)
}

// upsertEntry adds or updates an entry. It first calls the check function with that entry and all other entries. At that point, a new entry
// has no monitors yet.
func upsertEntry(
	old []byte, id string, monitors []string, group string, check func(entry map[string]any, others []map[string]any) error,
) ([]byte, error) {
	var entries []map[string]any
	if len(old) > 0 {
		if err := json.Unmarshal(old, &entries); err != nil {
			return nil, fault.New(fault.Invalid, "%s is not a list of clusters: %w", MapFile, err)
		}
	}
	at := slices.IndexFunc(entries, func(e map[string]any) bool { return e["clusterID"] == id })
	if at < 0 {
		at = len(entries)
		entries = append(entries, map[string]any{"clusterID": id, "cephFS": map[string]any{"subvolumeGroup": group}})
	}
	if err := check(entries[at], slices.Delete(slices.Clone(entries), at, at+1)); err != nil {
		return nil, err
	}
	before := entries[at]["monitors"]
	for _, e := range entries { // also update the subvolume group entries of the same cluster
		if before != nil && reflect.DeepEqual(e["monitors"], before) {
			e["monitors"] = monitors
		}
	}
	entries[at]["monitors"] = monitors
	return encodeMap(entries)
}

func encodeMap(entries []map[string]any) ([]byte, error) {
	data, err := json.MarshalIndent(entries, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the cluster map: %w", err)
	}
	return append(data, '\n'), nil
}

// Replace prepares the cluster map for a cluster that replaces earlier clusters. It removes the entries of the clusters that are gone. The
// entries of the clusters that are kept then serve only the StorageClasses that name them.
func Replace(old []byte, gone, kept []string) ([]byte, error) {
	var entries []map[string]any
	if len(gone)+len(kept) == 0 {
		return old, nil
	}
	if err := json.Unmarshal(old, &entries); err != nil {
		return nil, fault.New(fault.Invalid, "%s is not a list of clusters: %w", MapFile, err)
	}
	return json.Marshal(slices.DeleteFunc(entries, func(e map[string]any) bool {
		id, _ := e["clusterID"].(string)
		if slices.Contains(kept, id) {
			e[whenNamed] = true
		}
		return slices.Contains(gone, id)
	}))
}

// CephCSIAliases returns the cluster ID that a cluster map gives to each of ceph-csi's cluster IDs.
func CephCSIAliases(clusterMap []byte) (map[string]string, error) {
	if len(clusterMap) == 0 {
		return map[string]string{}, nil
	}
	return clustermap.Aliases(clusterMap)
}

// WithCephCSIAlias makes a cluster serve the volumes whose handles have one of ceph-csi's cluster IDs.
func WithCephCSIAlias(old []byte, fsid, alias string) ([]byte, error) {
	var entries []map[string]any
	if err := json.Unmarshal(old, &entries); err != nil {
		return nil, fault.New(fault.Invalid, "%s is not a list of clusters: %w", MapFile, err)
	}
	for _, e := range entries {
		settings, _ := e["cephCSI"].(map[string]any)
		aliases, _ := settings["clusterIDs"].([]any)
		if e["clusterID"] != fsid || slices.Contains(aliases, any(alias)) {
			continue
		}
		if settings == nil {
			settings = map[string]any{}
		}
		settings["clusterIDs"], e["cephCSI"] = append(aliases, alias), settings
	}
	return encodeMap(entries)
}
