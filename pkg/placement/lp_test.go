package placement_test

import (
	"math"

	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// program is a linear program that maximizes a sum of non-negative variables, with each row at most its non-negative limit. It is solved by
// Dantzig's simplex method on a full tableau.
type program struct {
	columns int
	rows    [][]float64 // the coefficients of the variables
	limits  []float64
}

func (p *program) row(limit float64, terms map[int]float64) {
	row := make([]float64, p.columns)
	for i, c := range terms {
		row[i] = c
	}
	p.rows, p.limits = append(p.rows, row), append(p.limits, limit)
}

// most returns the maximum sum of the first n variables, where n is its argument.
func (p *program) most(first int) float64 {
	const tiny = 1e-9
	m, width := len(p.rows), p.columns+len(p.rows)+1
	table := make([][]float64, m+1)
	for i, row := range p.rows {
		table[i] = make([]float64, width)
		copy(table[i], row)
		table[i][p.columns+i] = 1
		table[i][width-1] = p.limits[i] + 1e-9*float64(i+1)/float64(m) // perturbed so that no rows tie, which guarantees termination
	}
	goal := make([]float64, width)
	table[m] = goal
	for j := range first {
		goal[j] = -1
	}
	for {
		column := 0
		for j := range width - 1 {
			if goal[j] < goal[column] {
				column = j
			}
		}
		if goal[column] > -tiny {
			return goal[width-1]
		}
		out, least := -1, math.Inf(1)
		for i := range m {
			if c := table[i][column]; c > tiny && table[i][width-1]/c < least {
				out, least = i, table[i][width-1]/c
			}
		}
		if out < 0 {
			return math.Inf(1)
		}
		pivot(table, out, column)
	}
}

// pivot makes a column a unit vector.
func pivot(table [][]float64, row, column int) {
	from := table[row]
	scale := 1 / from[column]
	for j := range from {
		from[j] *= scale
	}
	for i, to := range table {
		if c := to[column]; i != row && c != 0 {
			for j, v := range from {
				if v != 0 {
					to[j] -= c * v
				}
			}
		}
	}
}

// fitsNested is the variant of fits for pools whose PGs use two hosts in each of two racks. It solves a linear program. The variables are
// each OSD's load for each kind of pool, and the number of PGs of that kind in each rack. A host holds at most one shard of each such PG,
// and a rack holds two. The model is exact except that it allows fractions: if a host is within its limit, each of its PGs can find a
// second host in the same rack.
func (o oracle) fitsNested(level float64) bool {
	kinds := o.kinds()
	var unit, demand float64
	for _, k := range kinds {
		unit, demand = max(unit, k.sum), demand+k.demand
	}
	type of struct{ kind, id int }
	held, inRack := map[of]int{}, map[of]int{}
	for k, kind := range kinds {
		osds, _, _, _ := o.edges(kind.RandomPool)
		for _, i := range osds {
			held[of{k, i}] = len(held)
		}
	}
	for k, kind := range kinds {
		_, racks, _, _ := o.edges(kind.RandomPool)
		for _, r := range racks {
			if _, ok := inRack[of{k, r}]; !ok && kind.Domain == placementtest.TwoRacks {
				inRack[of{k, r}] = len(held) + len(inRack)
			}
		}
	}
	p := &program{columns: len(held) + len(inRack)}
	for _, i := range o.osds {
		terms := map[int]float64{}
		for k := range kinds {
			if x, ok := held[of{k, i}]; ok {
				terms[x] = 1
			}
		}
		p.row(o.whole(i, level*float64(o.OSDs[i].Milli)/1000*(1+1e-9))/unit, terms)
	}
	for k, kind := range kinds {
		osds, outer, inner, each := o.edges(kind.RandomPool)
		once := kind.sum / unit
		all, racks := map[int]float64{}, map[int]float64{}
		below := map[[2]int]map[int]float64{}
		for j, i := range osds {
			x := held[of{k, i}]
			all[x] = 1
			for l, b := range []int{outer[j], inner[j], i} {
				if below[[2]int{l, b}] == nil {
					below[[2]int{l, b}] = map[int]float64{}
				}
				below[[2]int{l, b}][x] = 1
				if y, ok := inRack[of{k, outer[j]}]; ok {
					below[[2]int{l, b}][y] = -[]float64{float64(each), 1, 1}[l]
					racks[y] = 1
				}
			}
		}
		p.row(kind.demand/unit, all)
		for _, terms := range below {
			if kind.Domain == placementtest.TwoRacks {
				p.row(0, terms)
			} else {
				p.row(once, terms)
			}
		}
		if kind.Domain == placementtest.TwoRacks {
			for y := range racks {
				p.row(once, map[int]float64{y: 1})
			}
			p.row(2*once, racks)
		}
	}
	return p.most(len(held)) >= demand/unit*(1-1e-7)
}
