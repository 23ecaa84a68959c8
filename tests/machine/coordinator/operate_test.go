package coordinator_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
)

// operate performs one operation and records it. A write without a response may take effect at any later time; a read without a response is
// not recorded.
func (h *history) operate(t *testing.T, client *coordinatorapi.Client, id int, in input) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	o := porcupine.Operation{ClientId: id, Input: in, Call: h.now()}
	if in.write {
		err := set(ctx, client, in.register, in.value)
		o.Return = h.now()
		if err != nil {
			o.Return = math.MaxInt64
		}
		h.add(o)
		return
	}
	values, err := get(ctx, client)
	if err != nil {
		return
	}
	o.Output, o.Return = values[in.register], h.now()
	h.add(o)
}
