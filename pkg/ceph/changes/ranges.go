package changes

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"
	"sort"
)

// Range is the numbers from Start up to, but not including, End.
type Range struct{ Start, End uint64 }

// Ranges are sorted, not empty, and have gaps between them.
type Ranges []Range

// Add appends a range that starts at or after the start of the last one.
func (r Ranges) Add(start, end uint64) Ranges {
	switch last := len(r) - 1; {
	case start >= end:
	case last >= 0 && start <= r[last].End:
		r[last].End = max(r[last].End, end)
	default:
		r = append(r, Range{start, end})
	}
	return r
}

// Overlaps reports whether any number from start up to end is in a range.
func (r Ranges) Overlaps(start, end uint64) bool {
	i := sort.Search(len(r), func(i int) bool { return r[i].End > start })
	return i < len(r) && r[i].Start < end && start < end
}

// Limit returns at most n ranges that contain all of r. It closes the smallest gaps.
func (r Ranges) Limit(n int) Ranges {
	n = max(n, 1)
	if len(r) <= n {
		return r
	}
	starts := make([]int, len(r)-1) // the ranges that follow a gap
	for i := range starts {
		starts[i] = i + 1
	}
	slices.SortStableFunc(starts, func(a, b int) int { return cmp.Compare(r[b].Start-r[b-1].End, r[a].Start-r[a-1].End) })
	starts = append(starts[:n-1], 0, len(r))
	slices.Sort(starts)
	limited := make(Ranges, n)
	for i := range limited {
		limited[i] = Range{r[starts[i]].Start, r[starts[i+1]-1].End}
	}
	return limited
}

// Fit is Limit for the length of the text.
func (r Ranges) Fit(bytes int) Ranges {
	for length := len(r.encode()); length > bytes && len(r) > 1; length = len(r.encode()) {
		r = r.Limit(int(int64(len(r)) * int64(max(bytes, 0)) / int64(length) * 9 / 10))
	}
	return r
}

// encode returns Base64 of the number of low bits that are always zero, and then of a varint for the length of each gap and range.
func (r Ranges) encode() []byte {
	all := uint64(1) << 63
	for _, one := range r {
		all |= one.Start | one.End
	}
	shift := bits.TrailingZeros64(all)
	data, end := []byte{byte(shift)}, uint64(0)
	for _, one := range r {
		data = binary.AppendUvarint(binary.AppendUvarint(data, (one.Start-end)>>shift), (one.End-one.Start)>>shift)
		end = one.End
	}
	return base64.RawStdEncoding.AppendEncode(nil, data)
}

// MarshalText implements encoding.TextMarshaler.
func (r Ranges) MarshalText() ([]byte, error) { return r.encode(), nil }

var errDamaged = errors.New("the list of changes is damaged")

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Ranges) UnmarshalText(text []byte) error {
	data, err := base64.RawStdEncoding.AppendDecode(nil, text)
	if err != nil || len(data) == 0 || data[0] > 63 {
		return errDamaged
	}
	shift, data := data[0], data[1:]
	var bounds []uint64
	for at := uint64(0); len(data) > 0; {
		step, n := binary.Uvarint(data)
		if n <= 0 || step > ^at>>shift || step == 0 && len(bounds) > 0 {
			return errDamaged
		}
		at, data = at+step<<shift, data[n:]
		bounds = append(bounds, at)
	}
	if len(bounds)%2 != 0 {
		return errDamaged
	}
	*r = nil
	for pair := range slices.Chunk(bounds, 2) {
		*r = append(*r, Range{pair[0], pair[1]})
	}
	return nil
}
