// Package smart reads a disk's health from the JSON output of smartctl(8). A disk that does not respond has unknown health, never good
// health. The package changes nothing on a disk and does not wake it from standby.
package smart

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// State summarizes a disk's health.
type State string

// The states.
const (
	Good    State = "good"
	Worn    State = "warning" // the disk works but shows warning signs
	Failing State = "failing" // the disk reports failure, or cannot read back written data
	Asleep  State = "asleep"  // the disk is in standby and was not woken
	Unknown State = "unknown" // the disk does not respond or does not report health
)

// Health is a disk's self-reported health. Counters that the disk does not report are -1.
type Health struct {
	State         State       `json:"state"`
	Last          State       `json:"last_state,omitempty"` // the last reported state, if the disk reports none now
	Concerns      []string    `json:"concerns,omitempty"`   // human-readable problems
	Temperature   int64       `json:"temperature_celsius"`
	PowerOnHours  int64       `json:"power_on_hours"`
	Reallocated   int64       `json:"reallocated_sectors"`  // ATA attribute 5, or SCSI's grown defects
	Pending       int64       `json:"pending_sectors"`      // ATA attribute 197: unreadable sectors
	Uncorrectable int64       `json:"uncorrectable_errors"` // ATA 187 and 198, SCSI's counters, NVMe's media errors
	Used          int64       `json:"percentage_used"`      // percent of an SSD's rated life; may exceed 100
	Spare         int64       `json:"available_spare"`      // NVMe's available spare, in percent
	Attributes    []Attribute `json:"attributes,omitempty"` // the ATA attribute table
	Protocol      string      `json:"protocol,omitempty"`   // "ATA", "NVMe", "SCSI"
}

// Attribute is a row of the ATA attribute table.
type Attribute struct {
	ID        int    `json:"id"`
	Name      string `json:"name"`
	Value     int64  `json:"value"`
	Worst     int64  `json:"worst"`
	Threshold int64  `json:"threshold"`
	Failed    string `json:"failed,omitempty"` // "now" or "past", if the attribute has failed
	Raw       int64  `json:"raw"`
}

// Read queries the health of the disk at the given device node. It returns fault.Unsupported if smartctl cannot be run. If the disk does
// not respond, Read returns the state Unknown and no error.
func Read(ctx context.Context, run command.Runner, device string) (Health, error) {
	result, err := run.Run(ctx, command.Cmd{
		Name: "smartctl", Args: []string{"--json=c", "--nocheck=standby," + strconv.Itoa(exitStandby), "--all", device},
	})
	var exit *command.ExitError
	switch {
	case err != nil && ctx.Err() != nil:
		return unknown(), fmt.Errorf("read health of %s: %w", device, err)
	case err != nil && !errors.As(err, &exit): // smartctl's exit status is a bit mask, which is also in its JSON
		return unknown(), fault.New(fault.Unsupported, "read health of %s (apt-get install smartmontools, if it is missing): %w", device, err)
	}
	return Parse(result.Stdout)
}

func unknown() Health {
	return Health{State: Unknown, Temperature: -1, PowerOnHours: -1, Reallocated: -1, Pending: -1, Uncorrectable: -1, Used: -1, Spare: -1}
}

// exitStandby is the exit status that smartctl is configured to return for a disk in standby. The exit status is a bit mask, and no other
// condition sets all of its bits.
const exitStandby = 255

// Bits of smartctl's exit status (smartctl(8), EXIT STATUS).
const (
	badCommandLine = 1 << 0
	openFailed     = 1 << 1
	statusFailing  = 1 << 3
	prefailNow     = 1 << 4
	failedInPast   = 1 << 5
)

// Parse parses the output of `smartctl --json --all`.
func Parse(output []byte) (Health, error) {
	var r report
	h := unknown()
	if err := json.Unmarshal(output, &r); err != nil {
		return h, fmt.Errorf("read smartctl's JSON: %w", err)
	}
	h.Protocol = r.Device.Protocol
	if r.asleep() {
		h.State, h.Concerns = Asleep, []string{"it is in standby and was not woken up"}
		return h, nil
	}
	if r.Smartctl.Status&(badCommandLine|openFailed) != 0 {
		h.Concerns = r.messages()
		return h, nil
	}
	r.counters(&h)
	r.judge(&h)
	return h, nil
}
