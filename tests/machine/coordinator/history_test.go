package coordinator_test

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// history collects operations of many clients.
type history struct {
	mu    sync.Mutex
	start time.Time
	list  []porcupine.Operation
}

func (h *history) now() int64 { return int64(time.Since(h.start)) }

func (h *history) add(o porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.list = append(h.list, o)
}

// partition splits a history by the subject of its operations.
func partition[K cmp.Ordered](history []porcupine.Operation, about func(input any) K) (list [][]porcupine.Operation) {
	parts := map[K][]porcupine.Operation{}
	for _, o := range history {
		parts[about(o.Input)] = append(parts[about(o.Input)], o)
	}
	for _, part := range parts {
		list = append(list, part)
	}
	return list
}

// explained checks that a history is linearizable under a model. On failure, it reports the shortest partition that is definitely illegal.
func (h *history) explained(t *testing.T, model porcupine.Model) bool {
	t.Helper()
	since := time.Now()
	result := porcupine.CheckOperationsTimeout(model, h.list, limit)
	t.Logf("%d operations looked at in %v", len(h.list), time.Since(since).Round(time.Millisecond))
	if result == porcupine.Ok {
		return true
	}
	t.Errorf("the history is %s", result)
	parts := model.Partition(h.list)
	slices.SortFunc(parts, func(a, b []porcupine.Operation) int { return cmp.Compare(len(a), len(b)) })
	for _, part := range parts {
		if porcupine.CheckOperationsTimeout(model, part, 5*time.Second) == porcupine.Illegal {
			t.Errorf("a part of it cannot be explained:\n%s", told(model, part))
			break
		}
	}
	return false
}

// told formats the last operations of a history, ordered by start time.
func told(model porcupine.Model, part []porcupine.Operation) string {
	const most = 200
	part = slices.SortedFunc(slices.Values(part), func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var text strings.Builder
	for _, o := range part[max(0, len(part)-most):] {
		text.WriteString(spanOf(o) + " " + model.DescribeOperation(o.Input, o.Output) + "\n")
	}
	return text.String()
}

// spanOf formats an operation's start and end time.
func spanOf(o porcupine.Operation) string {
	end := "..."
	if o.Return < math.MaxInt64 {
		end = time.Duration(o.Return).Round(time.Microsecond).String()
	}
	return time.Duration(o.Call).Round(time.Microsecond).String() + "-" + end
}
