package retention

import (
	"slices"
	"time"
)

// Covers reports whether the rule keeps every period at least as long as another one. The zero Rule keeps everything.
func (r Rule) Covers(other Rule) bool {
	if r.IsZero() || other.IsZero() {
		return r.IsZero()
	}
	return r.QuarterHourly >= other.QuarterHourly && r.Hourly >= other.Hourly && r.Daily >= other.Daily && r.Weekly >= other.Weekly &&
		r.Monthly >= other.Monthly && r.Yearly >= other.Yearly
}

// Expiries returns for each item from when on the rule no longer keeps it, if no run is missed. That is now for an item that the rule
// does not keep, and zero for one that never expires. A later item of the same period counts as the same item, because it replaces it.
func Expiries(r Rule, items []time.Time, now time.Time) []time.Time {
	expiries, order := make([]time.Time, len(items)), make([]int, 0, len(items))
	for i, at := range items {
		if !r.IsZero() && !InFuture(at, now) {
			expiries[i], order = now, append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return items[b].Compare(items[a]) })
	for _, p := range r.used() {
		last, left := "", *p.count
		for _, i := range order {
			key := p.key(items[i].In(now.Location()))
			if key == last {
				continue
			}
			if key != p.key(now) { // the current period has its item, or gets one with the next run
				left--
			}
			last = key
			if end := p.start(now, left); left > 0 && end.After(expiries[i]) {
				expiries[i] = end
			}
		}
	}
	return expiries
}

// start returns the start of the nth period after the current one.
func (p period) start(now time.Time, n int) time.Time {
	year, month, date := now.Date()
	hour := 0
	switch p.name {
	case "quarter-hourly":
		return now.Truncate(quarter).Add(time.Duration(n) * quarter)
	case "hourly":
		hour = now.Hour() + n
	case "daily":
		date += n
	case "weekly":
		date += 7*n - (int(now.Weekday())+6)%7
	case "monthly":
		month, date = month+time.Month(n), 1
	default:
		year, month, date = year+n, time.January, 1
	}
	return time.Date(year, month, date, hour, 0, 0, 0, now.Location())
}
