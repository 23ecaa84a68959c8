// Package osdperf decodes an OSD's performance counters for the benchmarks.
package osdperf

import (
	"encoding/json"
	"errors"
	"fmt"
)

// BytesSent returns the bytes that an OSD has sent to clients since it started, from its response to `perf dump`.
func BytesSent(response []byte) (float64, error) {
	var counters struct {
		OSD struct {
			Sent *float64 `json:"op_out_bytes"`
		} `json:"osd"`
	}
	if err := json.Unmarshal(response, &counters); err != nil {
		return 0, fmt.Errorf("decode an OSD's counters: %w", err)
	}
	if counters.OSD.Sent == nil {
		return 0, errors.New("the OSD has no counter op_out_bytes")
	}
	return *counters.OSD.Sent, nil
}
