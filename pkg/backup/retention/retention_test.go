package retention_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// schedule applies a rule as a scheduler does.
type schedule struct {
	rule  retention.Rule
	items []time.Time
	last  time.Time
	taken int
}

func (s *schedule) tick(now time.Time) {
	if !s.rule.Due(s.last, now) {
		return
	}
	s.items, s.last = append(s.items, now), now
	s.taken++
	for _, old := range retention.Expired(s.rule, s.items, func(t time.Time) time.Time { return t }, now) {
		s.items = slices.DeleteFunc(s.items, old.Equal)
	}
}

func (s *schedule) run(from, to time.Time) {
	for now := from; now.Before(to); now = now.Add(20 * time.Minute) {
		s.tick(now)
	}
}

func date(year int, month time.Month, day int) time.Time {
	return time.Date(year, month, day, 0, 0, 0, 0, time.FixedZone("", 9*3600))
}

func TestAYearOfSnapshots(t *testing.T) {
	s := schedule{rule: retention.Rule{Hourly: 3, Daily: 3, Weekly: 2, Monthly: 4, Yearly: 2}}
	s.run(date(2027, 1, 7), date(2028, 1, 7))
	var got []string
	for _, at := range s.items {
		got = append(got, at.Format("Mon 2006-01-02 15"))
	}
	want := []string{
		"Sun 2027-10-31 23", "Tue 2027-11-30 23", "Fri 2027-12-31 23", "Sun 2028-01-02 23", "Tue 2028-01-04 23", "Wed 2028-01-05 23",
		"Thu 2028-01-06 21", "Thu 2028-01-06 22", "Thu 2028-01-06 23",
	}
	if diff := cmp.Diff(want, got); diff != "" || s.taken != 365*24 {
		t.Errorf("%d were taken, and these remain (-want +got):\n%s", s.taken, diff)
	}
}

func TestAClockThatJumpsExpiresAtMostOneItem(t *testing.T) {
	for _, wrong := range []time.Time{date(1970, 1, 1), date(2099, 1, 1)} {
		s := schedule{rule: retention.Rule{Daily: 7}}
		s.run(date(2027, 1, 1), date(2027, 2, 1))
		before := slices.Clone(s.items)
		s.run(wrong, wrong.Add(5*time.Hour))
		if !slices.Equal(s.items[len(s.items)-7:len(s.items)-1], before[1:]) {
			t.Errorf("after a jump to %s, %v remain of %v", wrong, s.items, before)
		}
		if now := date(2027, 2, 1); !s.rule.Late(s.last, now) || !s.rule.Due(s.last, now) {
			t.Errorf("an item from %s counts as current", wrong)
		}
		s.run(date(2027, 2, 1), date(2027, 3, 1))
		if n := len(slices.DeleteFunc(s.items, func(at time.Time) bool { return at.Year() != 2027 })); n != 7 {
			t.Errorf("a month after the jump to %s, %d real items remain", wrong, n)
		}
	}
}

func TestMissedPeriodsAreMadeUpForOnce(t *testing.T) {
	s := schedule{rule: retention.Rule{Daily: 7}, last: date(2027, 1, 1)}
	if s.rule.Late(s.last, date(2027, 1, 2).Add(11*time.Hour)) || !s.rule.Late(s.last, date(2027, 1, 2).Add(13*time.Hour)) {
		t.Error("a daily item should be late after 36 hours")
	}
	s.run(date(2027, 1, 20), date(2027, 1, 21))
	if s.taken != 1 {
		t.Errorf("%d items were taken", s.taken)
	}
	if s.rule.Due(date(2027, 1, 21), date(2027, 1, 21).Add(-time.Second)) {
		t.Error("a machine whose clock is a second behind repeats the item")
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"none", "", "daily", "daily=-1", "daily=7,daily=1", "days=3", "hourly=24, daily=7", "yearly=99999999999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := retention.Parse(text)
		if again, againErr := retention.Parse(r.String()); again != r || againErr != nil || err != nil && !errors.Is(err, fault.Invalid) {
			t.Errorf("%q gives %v, %v; printed and parsed again: %v, %v", text, r, err, again, againErr)
		}
	})
}

func TestQuarterHourlySnapshotsFollowTheClock(t *testing.T) {
	r, err := retention.Parse("quarter-hourly=2")
	at := func(minute int) time.Time {
		return time.Date(2027, 1, 5, 12, minute, 0, 0, time.FixedZone("", 5*3600+45*60))
	}
	if err != nil || r.Due(at(15), at(29)) || !r.Due(at(29), at(30)) || r.Shortest().String() != "quarter-hourly=1" {
		t.Errorf("%v: %v", r, err)
	}
	items := []time.Time{at(0), at(15), at(20), at(30)}
	expired := retention.Expired(r, items, func(t time.Time) time.Time { return t }, at(31))
	if len(expired) != 2 || !expired[0].Equal(at(15)) {
		t.Errorf("%v have expired", expired)
	}
	if expiries := retention.Expiries(r, items, at(31)); !expiries[2].Equal(at(45)) || !expiries[3].Equal(at(60)) {
		t.Errorf("they expire at %v", expiries)
	}
}
