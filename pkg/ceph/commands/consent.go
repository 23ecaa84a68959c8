package commands

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Consent is Ceph's decision on whether daemons may be stopped or destroyed. A refusal is not an error. The functions that return a
// Consent fail only if the decision is unknown, for example with fault.Unavailable while the manager has no statistics.
type Consent struct {
	Given   bool
	Refusal string // Ceph's reason, if it has refused
}

// consent interprets a response. Ceph refuses with EBUSY, or in JSON without giving a reason.
func consent(given bool, err error, defaultReason string) (Consent, error) {
	switch {
	case errors.Is(err, fault.Busy):
		return Consent{Refusal: err.Error()}, nil
	case err != nil:
		return Consent{}, err
	case !given:
		return Consent{Refusal: defaultReason}, nil
	default:
		return Consent{Given: true}, nil
	}
}

// OSDsOKToStop queries whether all data stays available without the given OSDs.
func OSDsOKToStop(ctx context.Context, c Conn, ids []string) (Consent, error) {
	report, err := mgrJSON[struct {
		OK bool `json:"ok_to_stop"`
	}](ctx, c, "osd ok-to-stop", args{"ids": ids})
	return consent(report.OK, err, "some placement groups would become unavailable")
}

// OSDSafeToDestroy queries whether every PG has all its copies on other OSDs.
func OSDSafeToDestroy(ctx context.Context, c Conn, id int) (Consent, error) {
	report, err := mgrJSON[struct {
		Safe []int `json:"safe_to_destroy"`
	}](ctx, c, "osd safe-to-destroy", oneOSD(id))
	return consent(slices.Contains(report.Safe, id), err, "the OSD still stores data")
}

// MonOKToStop queries whether a quorum remains without the given monitors.
func MonOKToStop(ctx context.Context, c Conn, ids []string) (Consent, error) {
	return consent(true, mon(ctx, c, "mon ok-to-stop", args{"ids": ids}), "")
}
