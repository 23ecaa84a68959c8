// Package retention decides when a snapshot or backup is due or late, and which ones are kept. Decisions depend on calendar periods and on
// counts, never on ages, so a clock that jumps cannot expire anything. Periods are those of the time zone of the argument now.
package retention

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Rule is the number of hours, days, weeks, months and years of which one item is kept. The shortest of these periods is also the schedule.
// The zero Rule schedules nothing.
type Rule struct {
	// QuarterHourly is only for snapshots.
	QuarterHourly int `json:"quarter_hourly,omitempty"`

	Hourly  int `json:"hourly,omitempty"`
	Daily   int `json:"daily,omitempty"`
	Weekly  int `json:"weekly,omitempty"`
	Monthly int `json:"monthly,omitempty"`
	Yearly  int `json:"yearly,omitempty"`
}

// Union returns the shortest rule that keeps everything that either rule keeps.
func (r Rule) Union(o Rule) Rule {
	return Rule{
		max(r.QuarterHourly, o.QuarterHourly), max(r.Hourly, o.Hourly), max(r.Daily, o.Daily), max(r.Weekly, o.Weekly),
		max(r.Monthly, o.Monthly), max(r.Yearly, o.Yearly),
	}
}

// MaxCount limits each number of a Rule.
const MaxCount = 10000

// MaxSnapshots limits the Total of a rule for snapshots. CephFS allows 100 snapshots of a directory (mds_max_snaps_per_dir), and some must
// remain for backups and for the user.
const MaxSnapshots = 80

// clockSkew is how far a time may be ahead of now without being treated as the result of a wrong clock.
const clockSkew = 10 * time.Minute

const (
	quarter = 15 * time.Minute
	day     = 24 * time.Hour
)

type period struct {
	name   string
	count  *int
	length time.Duration // at most
	key    func(time.Time) string
}

func (r *Rule) periods() []period {
	format := func(layout string) func(time.Time) string {
		return func(t time.Time) string { return t.Format(layout) }
	}
	return []period{
		{"quarter-hourly", &r.QuarterHourly, quarter, func(t time.Time) string { return t.Truncate(quarter).Format(time.DateTime) }},
		{"hourly", &r.Hourly, time.Hour, format("2006-01-02 15")},
		{"daily", &r.Daily, day, format(time.DateOnly)},
		{"weekly", &r.Weekly, 7 * day, func(t time.Time) string { return fmt.Sprint(t.ISOWeek()) }},
		{"monthly", &r.Monthly, 31 * day, format("2006-01")},
		{"yearly", &r.Yearly, 366 * day, format("2006")},
	}
}

func (r Rule) used() []period {
	return slices.DeleteFunc(r.periods(), func(p period) bool { return *p.count <= 0 })
}

// Parse reads a rule such as "hourly=24,daily=7". "none" is the zero Rule.
func Parse(text string) (Rule, error) {
	var r Rule
	if text == "none" {
		return r, nil
	}
	periods, seen := r.periods(), map[string]bool{}
	for part := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		i := slices.IndexFunc(periods, func(p period) bool { return p.name == name })
		count, err := strconv.Atoi(value)
		switch {
		case i < 0:
			return Rule{}, fault.New(fault.Invalid, "%q is not a rule such as daily=7,weekly=4: the periods are quarter-hourly, hourly, "+
				"daily, weekly, monthly and yearly", text)
		case err != nil || count < 0 || count > MaxCount:
			return Rule{}, fault.New(fault.Invalid, "%q needs the number to keep, up to %d, as in %s=7", part, MaxCount, name)
		case seen[name]:
			return Rule{}, fault.New(fault.Invalid, "%q has %s twice", text, name)
		}
		*periods[i].count, seen[name] = count, true
	}
	return r, nil
}

// String returns the text that Parse reads.
func (r Rule) String() string {
	var parts []string
	for _, p := range r.used() {
		parts = append(parts, p.name+"="+strconv.Itoa(*p.count))
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ",")
}

// IsZero reports whether the rule schedules nothing.
func (r Rule) IsZero() bool { return len(r.used()) == 0 }

// Shortest returns a rule with the same schedule that keeps one item.
func (r Rule) Shortest() (shortest Rule) {
	if i := slices.IndexFunc(r.periods(), func(p period) bool { return *p.count > 0 }); i >= 0 {
		*shortest.periods()[i].count = 1
	}
	return shortest
}

// PeriodName returns the name of the rule's schedule, such as "hourly", or "".
func (r Rule) PeriodName() string {
	if used := r.used(); len(used) > 0 {
		return used[0].name
	}
	return ""
}

// Total returns the most items that the rule keeps.
func (r Rule) Total() (n int) {
	for _, p := range r.used() {
		n += *p.count
	}
	return n
}

// InFuture reports whether a time is so far ahead of now that one of the two clocks was wrong.
func InFuture(t, now time.Time) bool { return t.Sub(now) > clockSkew }

// Due reports whether the current period lacks its item. last is the time of the latest item, or zero. However many periods were missed,
// one item makes up for them.
func (r Rule) Due(last, now time.Time) bool {
	used := r.used()
	if len(used) == 0 || last.After(now) && !InFuture(last, now) {
		return false
	}
	return InFuture(last, now) || used[0].key(last.In(now.Location())) != used[0].key(now)
}

// Late reports whether an item is overdue by half of the period, but by at least an hour and at most a day. last is the time of the latest
// item, or else the time at which the rule was set.
func (r Rule) Late(last, now time.Time) bool {
	used := r.used()
	if len(used) == 0 {
		return false
	}
	return InFuture(last, now) || now.Sub(last) > used[0].length+min(max(used[0].length/2, time.Hour), day)
}

// Expired returns the items that the rule does not keep. It keeps the newest item of each of the latest periods that have an item, and all
// items that are dated after now. The zero Rule keeps everything.
func Expired[T any](r Rule, items []T, at func(T) time.Time, now time.Time) (expired []T) {
	used := r.used()
	if len(used) == 0 {
		return nil
	}
	current := make([]string, len(used))
	for _, item := range slices.SortedStableFunc(slices.Values(items), func(a, b T) int { return at(b).Compare(at(a)) }) {
		if InFuture(at(item), now) {
			continue
		}
		keep := false
		for i, p := range used {
			if key := p.key(at(item).In(now.Location())); *p.count > 0 && key != current[i] {
				*p.count--
				current[i], keep = key, true
			}
		}
		if !keep {
			expired = append(expired, item)
		}
	}
	return expired
}
