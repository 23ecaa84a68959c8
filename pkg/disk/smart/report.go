package smart

import (
	"fmt"
	"slices"
	"strings"
)

// report is the part of smartctl's JSON that is read (format version 1.0).
type report struct {
	Smartctl struct {
		Status   int `json:"exit_status"`
		Messages []struct {
			Text     string `json:"string"`
			Severity string `json:"severity"`
		} `json:"messages"`
	} `json:"smartctl"`
	Device struct {
		Protocol string `json:"protocol"`
	} `json:"device"`
	Power struct {
		Name string `json:"name"` // reported by smartctl 7.5 and later
	} `json:"power_mode"`
	Status      *struct{ Passed bool }   `json:"smart_status"`
	Temperature *struct{ Current int64 } `json:"temperature"`
	PowerOn     *struct{ Hours int64 }   `json:"power_on_time"`
	ATA         struct {
		Table []struct {
			ID        int    `json:"id"`
			Name      string `json:"name"`
			Value     int64  `json:"value"`
			Worst     int64  `json:"worst"`
			Threshold int64  `json:"thresh"`
			Failed    string `json:"when_failed"`
			Raw       struct {
				Value int64 `json:"value"`
			} `json:"raw"`
		} `json:"table"`
	} `json:"ata_smart_attributes"`
	NVMe *struct {
		Warning        int64 `json:"critical_warning"`
		Spare          int64 `json:"available_spare"`
		SpareThreshold int64 `json:"available_spare_threshold"`
		Used           int64 `json:"percentage_used"`
		MediaErrors    int64 `json:"media_errors"`
	} `json:"nvme_smart_health_information_log"`
	Grown  *int64 `json:"scsi_grown_defect_list"`
	Errors map[string]struct {
		Uncorrected int64 `json:"total_uncorrected_errors"`
	} `json:"scsi_error_counter_log"`
	Endurance *int64 `json:"scsi_percentage_used_endurance_indicator"`
}

// asleep reports whether smartctl skipped the disk because it is in standby. Up to version 7.4, smartctl reports that only through its exit
// status and a message (ataprint.cpp and scsiprint.cpp, "Device is in STANDBY mode, exit(255)").
func (r report) asleep() bool {
	name := strings.ToLower(r.Power.Name)
	return r.Smartctl.Status == exitStandby || strings.Contains(name, "standby") || strings.Contains(name, "sleep") ||
		slices.ContainsFunc(r.messages(), func(text string) bool {
			return strings.HasPrefix(text, "Device is in ") && strings.Contains(text, " mode, exit(")
		})
}

func (r report) messages() []string {
	var texts []string
	for _, m := range r.Smartctl.Messages {
		texts = append(texts, m.Text)
	}
	return texts
}

// counters copies the counters that the disk's protocol provides into h.
func (r report) counters(h *Health) {
	if r.Temperature != nil {
		h.Temperature = r.Temperature.Current
	}
	if r.PowerOn != nil {
		h.PowerOnHours = r.PowerOn.Hours
	}
	r.ata(h)
	if n := r.NVMe; n != nil {
		h.Used, h.Spare, h.Uncorrectable = n.Used, n.Spare, n.MediaErrors
	}
	if r.Grown != nil {
		h.Reallocated = *r.Grown
	}
	if r.Endurance != nil {
		h.Used = *r.Endurance
	}
	for _, kind := range r.Errors {
		h.Uncorrectable = max(h.Uncorrectable, 0) + kind.Uncorrected
	}
}

// attributeNames lists, for each attribute ID, the names that the attribute has in smartctl's drive database (drivedb.h) when it has its
// usual meaning. The ID alone is not enough, because vendors reuse IDs. For example, attribute 198 counts host reads on some SSDs.
var attributeNames = map[int][]string{
	5: {
		"Reallocated_Sector_Ct", "Reallocated_Block_Count", "Reallocate_NAND_Blk_Cnt", "Retired_Block_Count", "Runtime_Bad_Block",
		"Later_Bad_Block", "New_Bad_Blk_Cnt",
	},
	187: {"Reported_Uncorrect", "Reported_Uncorr_Errors", "Reported_UE_Counts", "Uncorrectable_Error_Cnt", "Uncorrectable_ECC_Ct"},
	197: {"Current_Pending_Sector", "Pending_Sector_Count"},
	198: {"Offline_Uncorrectable", "Offline_UErr_Media_Scan", "Uncor_Read_Error_Ct"},
}

// ata reads the ATA attribute table.
func (r report) ata(h *Health) {
	for _, line := range r.ATA.Table {
		h.Attributes = append(h.Attributes, Attribute{line.ID, line.Name, line.Value, line.Worst, line.Threshold, line.Failed, line.Raw.Value})
		if !slices.Contains(attributeNames[line.ID], line.Name) {
			continue
		}
		switch line.ID {
		case 5:
			h.Reallocated = line.Raw.Value
		case 197:
			h.Pending = line.Raw.Value
		case 187, 198:
			h.Uncorrectable = max(h.Uncorrectable, line.Raw.Value)
		}
	}
}

// nvmeWarnings are the bits of the critical warning (NVMe 1.4, figure 196).
var nvmeWarnings = []string{
	"its spare is used up", "its temperature is out of range", "its reliability is degraded", "it is read-only",
	"its power backup has failed", "its persistent memory is unreliable",
}

// judge derives the state from a single check. The state is Failing only if the disk itself reports failure; a single reallocated sector is
// a warning. Unreadable sectors count only after a second check confirms them: see Health.Follow.
func (r report) judge(h *Health) {
	failing, worn := r.failures(*h), r.warnings(*h)
	h.Concerns = slices.Concat(failing, worn)
	switch {
	case len(failing) > 0:
		h.State = Failing
	case len(worn) > 0:
		h.State = Worn
	case r.Status != nil:
		h.State = Good
	default:
		h.Concerns = append([]string{"the disk does not report its health"}, r.messages()...)
	}
	if h.Pending > 0 {
		h.Concerns = append(h.Concerns, unconfirmedMessage(h.Pending))
	}
}

func (r report) failures(h Health) []string {
	var all []string
	if r.Status != nil && !r.Status.Passed || r.Smartctl.Status&statusFailing != 0 {
		all = append(all, "it says itself that it is failing")
	}
	for _, a := range h.Attributes {
		if a.Failed == "now" {
			all = append(all, fmt.Sprintf("%s is at %d, below its threshold %d", a.Name, a.Value, a.Threshold))
		}
	}
	if r.NVMe != nil {
		for bit, text := range nvmeWarnings {
			if r.NVMe.Warning&(1<<bit) != 0 && bit != 1 {
				all = append(all, text)
			}
		}
	}
	return all
}

func (r report) warnings(h Health) []string {
	var all []string
	add := func(is bool, format string, args ...any) {
		if is {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	add(h.Reallocated > 0, "%d sectors were reallocated", h.Reallocated)
	add(h.Uncorrectable > 0, "%d errors could not be corrected", h.Uncorrectable)
	add(h.Used >= 90, "%d %% of its rated life is used", h.Used)
	add(r.NVMe != nil && r.NVMe.Warning&2 != 0, "%s", nvmeWarnings[1])
	add(r.NVMe != nil && r.NVMe.Spare <= r.NVMe.SpareThreshold && r.NVMe.SpareThreshold > 0, "%d %% of its spare capacity is left", h.Spare)
	add(r.Smartctl.Status&prefailNow != 0 && len(all) == 0, "an attribute is at its threshold")
	add(r.Smartctl.Status&failedInPast != 0, "an attribute was below its threshold in the past")
	return all
}
