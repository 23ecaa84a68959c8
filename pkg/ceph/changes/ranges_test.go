package changes

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func randomRanges(random *rand.Rand, n int, unit uint64) (r Ranges) {
	for at := uint64(0); len(r) < n; {
		start := at + random.Uint64N(50)
		at = start + random.Uint64N(4)
		r = r.Add(start*unit, at*unit)
	}
	return r
}

func TestOverlapsAgreesWithALinearSearch(t *testing.T) {
	r := randomRanges(rand.New(rand.NewPCG(1, 1)), 40, 1)
	for start := range r[len(r)-1].End + 3 {
		for end := start; end < start+5; end++ {
			want := slices.ContainsFunc(r, func(one Range) bool { return max(one.Start, start) < min(one.End, end) })
			if r.Overlaps(start, end) != want {
				t.Fatalf("%d to %d: want %v in %v", start, end, want, r)
			}
		}
	}
}

func TestTheSmallestGapsAreClosedFirst(t *testing.T) {
	r := Ranges{{0, 1}, {100, 101}, {102, 103}, {200, 201}, {205, 206}}
	if got := r.Limit(3); !slices.Equal(got, Ranges{{0, 1}, {100, 103}, {200, 206}}) {
		t.Errorf("got %v", got)
	}
}

func TestAShortenedListLosesNoChange(t *testing.T) {
	all := randomRanges(rand.New(rand.NewPCG(2, 2)), 20000, 4096)
	for _, limit := range []int{0, 100, 10000, 1 << 20} {
		text, _ := all.Fit(limit).MarshalText()
		var got Ranges
		if err := got.UnmarshalText(text); err != nil || len(text) > max(limit, 20) || limit == 1<<20 && !slices.Equal(got, all) {
			t.Fatalf("%d ranges in %d bytes, for a limit of %d: %v", len(got), len(text), limit, err)
		}
		for _, one := range all {
			if !got.Overlaps(one.Start, one.Start+1) || !got.Overlaps(one.End-1, one.End) {
				t.Fatalf("a limit of %d loses %v", limit, one)
			}
		}
	}
}

func FuzzRanges(f *testing.F) {
	for _, r := range []Ranges{nil, {{0, 4096}}, {{1, 2}, {1 << 40, 1<<64 - 1}}} {
		f.Add(r.encode())
	}
	f.Add([]byte("PwIC"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var r, again, normal Ranges
		if r.UnmarshalText(text) != nil {
			return
		}
		for _, one := range r {
			normal = normal.Add(one.Start, one.End)
		}
		if err := again.UnmarshalText(r.encode()); err != nil || !slices.Equal(r, again) || !slices.Equal(r, normal) {
			t.Errorf("%v became %v and %v: %v", r, again, normal, err)
		}
	})
}
