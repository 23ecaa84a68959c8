package web

import (
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
)

const (
	whatIfBays  = 8
	whatIfAdded = 4
	syncRate    = 150 * 1000 * 1000 // bytes per second, as `holdfast layout` assumes
)

// whatIf is the calculator for disks of mixed sizes. It needs no cluster.
type whatIf struct {
	Choices    []storage.Bytes
	Have, Add  []storage.Bytes // by bay; 0 is an empty bay
	Tolerance  int
	Now        layout.Layout
	Comparison *comparison  // nil without disks
	Growth     *layout.Step // nil if no disk is added
	Advice     []adviceView
	Error      string
}

type adviceView struct {
	layout.Advice
	Percent int // as a percentage of the largest gain
}

// sizesIn reads one size per bay from the query. A size that is not among the form's choices counts as an empty bay.
func sizesIn(values []string, bays int, choices []storage.Bytes) []storage.Bytes {
	sizes := make([]storage.Bytes, bays)
	for i, text := range values[:min(len(values), bays)] {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && slices.Contains(choices, storage.Bytes(n)) {
			sizes[i] = storage.Bytes(n)
		}
	}
	return sizes
}

// disksOf returns a disk for each non-zero size, and names the disks with consecutive letters.
func disksOf(sizes []storage.Bytes, first int) (disks []layout.Disk) {
	for _, size := range sizes {
		if size > 0 {
			disks = append(disks, layout.Disk{ID: string(rune('A' + first + len(disks))), Size: size})
		}
	}
	return disks
}

func (v plansView) WhatIf() whatIf {
	w := whatIf{Choices: append(layout.Sold(), layout.TB/2, layout.TB, 2*layout.TB, 3*layout.TB), Tolerance: 1}
	slices.Sort(w.Choices)
	w.Choices = slices.Compact(w.Choices)
	w.Have, w.Add = sizesIn(v.Query["have"], whatIfBays, w.Choices), sizesIn(v.Query["add"], whatIfAdded, w.Choices)
	if !v.Query.Has("have") {
		copy(w.Have, []storage.Bytes{4 * layout.TB, 4 * layout.TB, 8 * layout.TB})
		w.Add[0] = 8 * layout.TB
	}
	if v.Query.Get("tolerance") == "2" {
		w.Tolerance = 2
	}
	if err := w.compute(v.view); err != nil {
		w.Error = err.Error()
	}
	return w
}

func (w *whatIf) compute(v *view) (err error) {
	have := disksOf(w.Have, 0)
	if len(have) == 0 {
		return nil
	}
	if w.Now, err = layout.Fresh(have, layout.Policy{Tolerance: w.Tolerance, Reserve: layout.DefaultReserve}); err != nil {
		return err
	}
	w.Comparison = v.PlansView().compare(layout.Layout{}, w.Now, agentapi.Node{}, nil)
	last := w.Now
	if added := disksOf(w.Add, len(have)); len(added) > 0 {
		after, step, err := w.Now.Grow(layout.Change{Add: added}, syncRate)
		if err != nil {
			return err
		}
		var names []string
		for _, d := range added {
			names = append(names, d.ID)
		}
		last, w.Growth, w.Comparison = after, &step, v.PlansView().compare(w.Now, after, agentapi.Node{}, names)
	}
	sizes := []storage.Bytes{2 * layout.TB, 4 * layout.TB, 8 * layout.TB, 12 * layout.TB, 20 * layout.TB}
	advice, err := layout.Advise(last, 1, sizes, syncRate)
	var most storage.Bytes
	for _, a := range advice {
		most = max(most, a.Gain)
	}
	for _, a := range advice {
		w.Advice = append(w.Advice, adviceView{a, percent(a.Gain, most)})
	}
	return err
}
