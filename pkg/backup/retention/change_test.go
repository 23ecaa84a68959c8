package retention

import (
	"slices"
	"testing"
	"time"
)

// The oracle runs the schedule hour by hour.
func TestExpiriesAgreeWithTheSchedule(t *testing.T) {
	now, same := time.Date(2027, 1, 6, 12, 30, 0, 0, time.UTC), func(at time.Time) time.Time { return at }
	var items []time.Time
	for _, hours := range []int{24 * 400, 24 * 100, 24 * 40, 24 * 9, 24 * 3, 30, 26, 14} { // none is replaced within its period
		items = append(items, now.Add(-time.Duration(hours)*time.Hour))
	}
	for _, rule := range []Rule{{Hourly: 5}, {Daily: 3}, {Daily: 12}, {Hourly: 2, Daily: 4}} {
		want, kept, last := make([]time.Time, len(items)), slices.Clone(items), items[len(items)-1]
		for at := now; slices.Contains(want, time.Time{}); at = at.Truncate(time.Hour).Add(time.Hour) {
			if rule.Due(last, at) {
				kept, last = append(kept, at), at
			}
			for _, gone := range Expired(rule, kept, same, at) {
				kept = slices.DeleteFunc(kept, gone.Equal)
				if i := slices.IndexFunc(items, gone.Equal); i >= 0 {
					want[i] = at
				}
			}
		}
		if got := Expiries(rule, items, now); !slices.Equal(got, want) {
			t.Errorf("%v:\n got %v\nwant %v", rule, got, want)
		}
	}
	for rule, want := range map[Rule]string{
		{Weekly: 2}: "2027-01-18", {Monthly: 2}: "2027-03-01", {Yearly: 2}: "2029-01-01", {}: "0001-01-01",
	} {
		if got := Expiries(rule, items, now)[len(items)-1].Format(time.DateOnly); got != want {
			t.Errorf("%v keeps the current period until %s, want %s", rule, got, want)
		}
	}
}
