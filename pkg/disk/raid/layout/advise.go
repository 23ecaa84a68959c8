package layout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// TB is the unit in which disks are sold, 10^12 bytes.
const TB storage.Bytes = 1e12

// Sold returns the common nominal sizes of hard disks, which Advise considers by default.
func Sold() []storage.Bytes {
	var list []storage.Bytes
	for _, n := range []storage.Bytes{2, 3, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24} {
		list = append(list, n*TB)
	}
	return list
}

// Advice is the result of buying disks of one size.
type Advice struct {
	Size     storage.Bytes `json:"size_bytes"`
	Change   string        `json:"change"` // describes the change: add or replace
	Capacity storage.Bytes `json:"capacity_bytes"`
	Gain     storage.Bytes `json:"gain_bytes"`
	// Unused is the space that no slice could use afterwards, summed over all disks.
	Unused   storage.Bytes `json:"unused_bytes"`
	Passes   int           `json:"passes"`
	Sync     storage.Bytes `json:"sync_bytes"`
	Forecast int64         `json:"forecast_seconds"`
	// Why explains why buying these disks would not help. If it is set, the other fields are 0.
	Why string `json:"why_not,omitempty"`
}

// Yield returns the capacity gained per byte bought.
func (a Advice) Yield(disks int) float64 { return float64(a.Gain) / (float64(a.Size) * float64(disks)) }

// Advise calculates, for each size, the result of buying the given number of disks. New disks are added while bays are free, and the rest
// replace the smallest disks. The result is sorted by size.
func Advise(have Layout, buy int, sizes []storage.Bytes, rate storage.Bytes) ([]Advice, error) {
	if buy < 1 || buy > MaxDisks {
		return nil, fault.New(fault.Range, "the number of disks to buy must be from 1 to %[2]d, not %[1]d", buy, MaxDisks)
	}
	sizes = slices.Clone(sizes)
	slices.Sort(sizes)
	var list []Advice
	for _, size := range slices.Compact(sizes) {
		a := Advice{Size: size}
		if err := a.evaluate(have, buy, rate); err != nil {
			a = Advice{Size: size, Why: err.Error()}
		}
		list = append(list, a)
	}
	return list, nil
}

func (a *Advice) evaluate(have Layout, buy int, rate storage.Bytes) error {
	changes, output := have.placeDisks(buy, a.Size)
	after := have
	for _, c := range changes {
		var step Step
		var err error
		if after, step, err = after.Grow(c, rate); err != nil {
			return err
		}
		a.Passes, a.Sync, a.Forecast = a.Passes+step.Passes, a.Sync+step.Sync, a.Forecast+step.Forecast
	}
	a.Change, a.Capacity, a.Unused = output, after.Capacity(), after.Unused()
	a.Gain = a.Capacity - have.Capacity()
	return nil
}

// placeDisks decides where new disks go. Free bays are used first, which also allows replacing other disks without losing redundancy. Then
// the smallest disks are replaced.
func (l Layout) placeDisks(buy int, size storage.Bytes) (changes []Change, output string) {
	adding := buy
	if l.Policy.Bays > 0 {
		adding = min(buy, l.Policy.Bays-len(l.Disks))
	}
	var replace, add Change
	bySize := slices.Clone(l.Disks)
	slices.SortStableFunc(bySize, func(x, y Disk) int { return cmp.Compare(x.Size, y.Size) })
	for i := range buy {
		fresh := Disk{ID: fmt.Sprintf("new%d", i+1), Size: size}
		if i < buy-adding {
			if i < len(bySize) {
				replace.Replace = append(replace.Replace, Replacement{Old: bySize[i].ID, New: fresh})
			}
			continue
		}
		add.Add = append(add.Add, fresh)
	}
	if n := len(replace.Replace); n > 0 {
		changes, output = append(changes, replace), fmt.Sprintf("replace %d", n)
	}
	if n := len(add.Add); n > 0 {
		changes = append(changes, add)
		if output != "" {
			output += ", "
		}
		output += fmt.Sprintf("add %d", n)
	}
	return changes, output
}
