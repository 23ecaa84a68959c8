package bench

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// OSDLatency is how long an OSD took to store a write during the test of random writes.
type OSDLatency struct {
	ID      int     `json:"id"`
	Host    string  `json:"host"`
	Class   string  `json:"class"`
	Latency float64 `json:"commit_latency_seconds"` // Ceph reports whole milliseconds
	// Others is the median latency of the other OSDs in the device class. It is nil if there are none.
	Others *float64 `json:"others_latency_seconds,omitempty"`
	IsSlow bool     `json:"slow"`
}

const (
	sampleInterval = 2 * time.Second
	queryTimeout   = 30 * time.Second

	// An OSD is slow if its latency exceeds that of the others by both of these.
	slowFactor = 3
	slowMargin = 10 * time.Millisecond
)

// sampleOSDs reads the OSDs' latencies until the returned function is called. That takes a last sample, and compares the OSDs or returns
// why it could not.
func sampleOSDs(ctx context.Context, c commands.Conn) (compare func() ([]OSDLatency, string)) {
	samples, stop, done := map[int][]time.Duration{}, make(chan struct{}), make(chan error)
	go func() {
		var err error
		for isLast := false; !isLast && err == nil; {
			select {
			case <-stop:
				isLast = true
			case <-time.After(sampleInterval):
			}
			err = addSample(ctx, c, samples)
		}
		done <- err
	}()
	return func() ([]OSDLatency, string) {
		close(stop)
		err := <-done
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		tree, treeErr := commands.OSDTree(ctx, c)
		if err = cmp.Or(err, treeErr); err != nil {
			return []OSDLatency{}, err.Error()
		}
		list := compareOSDs(tree, samples)
		return list, whyUnknown(list)
	}
}

// whyUnknown returns why the latencies do not show whether an OSD is slow, or "" if they do.
func whyUnknown(list []OSDLatency) string {
	if !slices.ContainsFunc(list, func(o OSDLatency) bool { return o.Others != nil }) {
		return "no two OSDs of one device class have reported their latency"
	}
	if !slices.ContainsFunc(list, func(o OSDLatency) bool { return o.Others != nil && o.Latency > 0 }) {
		return "the comparable OSDs have all reported 0 ms: their writes take less than a millisecond, or they have not measured them yet"
	}
	return ""
}

func addSample(ctx context.Context, c commands.Conn, samples map[int][]time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	latencies, err := commands.OSDCommitLatencies(ctx, c)
	for id, latency := range latencies {
		samples[id] = append(samples[id], latency)
	}
	return err
}

// compareOSDs lists the OSDs that are up and get data. Medians keep one stall from making an OSD slow.
func compareOSDs(tree commands.Tree, samples map[int][]time.Duration) []OSDLatency {
	list := []OSDLatency{}
	for _, n := range tree.Nodes {
		if n.Status != "up" || n.Weight == 0 || len(samples[n.ID]) == 0 {
			continue
		}
		osd := OSDLatency{ID: n.ID, Class: n.Class, Latency: median(samples[n.ID]).Seconds()}
		if i := slices.IndexFunc(tree.Nodes, func(host commands.TreeNode) bool { return slices.Contains(host.Children, n.ID) }); i >= 0 {
			osd.Host = tree.Nodes[i].Name
		}
		list = append(list, osd)
	}
	for i, osd := range list {
		var others []float64
		for _, other := range list {
			if other.ID != osd.ID && other.Class == osd.Class {
				others = append(others, other.Latency)
			}
		}
		if len(others) > 0 {
			usual := median(others)
			list[i].Others, list[i].IsSlow = &usual, osd.Latency > max(slowFactor*usual, usual+slowMargin.Seconds())
		}
	}
	slices.SortFunc(list, func(a, b OSDLatency) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

func median[T cmp.Ordered](values []T) T { return slices.Sorted(slices.Values(values))[len(values)/2] }
