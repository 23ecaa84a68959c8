package executor

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Throttle limits how fast a step may copy, except during off-peak hours.
type Throttle struct {
	Limit storage.Bytes // per second; 0 means no limit
	// There is no limit from hour From until hour To. If From > To, the period spans midnight. If they are equal, the limit always applies.
	From, To int
}

// ParseThrottle reads a limit such as "20MB/s" and hours such as "22-6"; both may be empty.
func ParseThrottle(limit, hours string) (Throttle, error) {
	var t Throttle
	if limit != "" {
		n, err := storage.ParseBytes(strings.TrimSuffix(limit, "/s"))
		if err != nil || n <= 0 {
			return t, fault.New(fault.Invalid, "invalid speed limit %q: expected bytes per second, such as 20MB/s", limit)
		}
		t.Limit = n
	}
	if hours == "" {
		return t, nil
	}
	from, to, ok := strings.Cut(hours, "-")
	var err1, err2 error
	t.From, err1 = strconv.Atoi(from)
	t.To, err2 = strconv.Atoi(to)
	if !ok || err1 != nil || err2 != nil || t.From < 0 || t.From > 23 || t.To < 0 || t.To > 23 {
		return Throttle{}, fault.New(fault.Invalid, "invalid hours %q: expected a range of hours, such as 22-6", hours)
	}
	return t, nil
}

// At returns the limit at a time, in that time's zone, in bytes per second. 0 means no limit.
func (t Throttle) At(now time.Time) storage.Bytes {
	h := now.Hour()
	free := t.From < t.To && h >= t.From && h < t.To || t.From > t.To && (h >= t.From || h < t.To)
	if free {
		return 0
	}
	return t.Limit
}

// String describes the throttle for users.
func (t Throttle) String() string {
	switch {
	case t.Limit == 0:
		return "no limit"
	case t.From == t.To:
		return fmt.Sprintf("%s/s", t.Limit)
	default:
		return fmt.Sprintf("%s/s, unlimited from %d to %d o'clock", t.Limit, t.From, t.To)
	}
}
