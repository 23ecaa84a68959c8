package native

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// decodeSubvolumeInfo decodes the response to `fs subvolume info`.
func decodeSubvolumeInfo(out []byte) (ceph.SubvolumeInfo, error) {
	var response struct {
		Path     string          `json:"path"`
		Quota    json.RawMessage `json:"bytes_quota"` // a number, or "infinite"
		Used     int64           `json:"bytes_used"`
		DataPool string          `json:"data_pool"`
		State    string          `json:"state"`
	}
	if err := json.Unmarshal(out, &response); err != nil {
		return ceph.SubvolumeInfo{}, fmt.Errorf("decode subvolume info: %w", err)
	}
	quota, err := strconv.ParseInt(string(response.Quota), 10, 64)
	if err != nil {
		quota = 0
	}
	return ceph.SubvolumeInfo{
		Path: response.Path, Quota: storage.Bytes(max(quota, 0)), Used: storage.Bytes(max(response.Used, 0)),
		DataPool: response.DataPool, State: response.State,
	}, nil
}

// decodeCloneState returns the state from the response to `fs clone status`.
func decodeCloneState(out []byte) (string, error) {
	var response struct {
		Status struct {
			State string `json:"state"`
		} `json:"status"`
	}
	if err := json.Unmarshal(out, &response); err != nil {
		return "", fmt.Errorf("decode clone status: %w", err)
	}
	if response.Status.State == "" {
		return "", fmt.Errorf("decode clone status: no state in %q", out)
	}
	return response.Status.State, nil
}

// decodePendingClones returns the pending clones from the response to `fs subvolume snapshot info`.
func decodePendingClones(out []byte) ([]string, error) {
	var response struct {
		Clones []struct {
			Name string `json:"name"`
		} `json:"pending_clones"`
	}
	if err := json.Unmarshal(out, &response); err != nil {
		return nil, fmt.Errorf("decode snapshot info: %w", err)
	}
	names := make([]string, 0, len(response.Clones))
	for _, c := range response.Clones {
		names = append(names, c.Name)
	}
	return names, nil
}

// decodeNames decodes [{"name": "a"}, ...] and returns the names in sorted order.
func decodeNames(out []byte) ([]string, error) {
	var entries []struct {
		Name string `json:"name"`
	}
	if err := json.Unmarshal(out, &entries); err != nil {
		return nil, fmt.Errorf("decode list of names: %w", err)
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, e.Name)
	}
	slices.Sort(names)
	return names, nil
}

// decodePG returns the object's PG from the response to `osd map`.
func decodePG(out []byte) (string, error) {
	var at struct {
		PG string `json:"pgid"`
	}
	if err := json.Unmarshal(out, &at); err != nil || at.PG == "" {
		return "", fmt.Errorf("decode the object's location from %.200q: %w", out, err)
	}
	return at.PG, nil
}

// decodeOnlyOSD returns the OSD in the response to `osd map`, if the PG is mapped to exactly one.
func decodeOnlyOSD(out []byte) (osd int, single bool) {
	var at struct {
		Up []int `json:"up"`
	}
	if json.Unmarshal(out, &at) != nil || len(at.Up) != 1 {
		return 0, false
	}
	return at.Up[0], true
}
