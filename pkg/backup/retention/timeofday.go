package retention

import (
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// TimeOfDay is the time at which a schedule's days start, in minutes after midnight. As text it is HH:MM.
type TimeOfDay int

// ParseTimeOfDay reads a time such as "02:30".
func ParseTimeOfDay(text string) (TimeOfDay, error) {
	t, err := time.Parse("15:04", text)
	if err != nil {
		return 0, fault.New(fault.Invalid, "%q is not a time of day such as 02:30 or 23:00", text)
	}
	return TimeOfDay(t.Hour()*60 + t.Minute()), nil
}

func (t TimeOfDay) String() string { return fmt.Sprintf("%02d:%02d", int(t)/60, int(t)%60) }

// MarshalText implements encoding.TextMarshaler.
func (t TimeOfDay) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *TimeOfDay) UnmarshalText(text []byte) (err error) {
	*t, err = ParseTimeOfDay(string(text))
	return err
}

// Shift returns the same moment in a time zone whose days start at this time of now's zone. Pass the result to Due and Expired.
func (t TimeOfDay) Shift(now time.Time) time.Time {
	_, offset := now.Zone()
	return now.In(time.FixedZone("", offset-int(t)*60))
}
