package rbdcopy

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

func TestRunsOfZerosAreNotSentAsData(t *testing.T) {
	const offset = 5000
	content := make([]byte, 1<<20)
	content[0], content[300<<10], content[len(content)-1] = 1, 2, 3
	var joined []byte
	sent := 0
	err := splitAtZeros(Frame{Offset: offset, Payload: content}, func(f Frame) error {
		if f.Offset != offset+uint64(len(joined)) {
			t.Errorf("a frame at %d follows %d bytes", f.Offset, len(joined))
		}
		joined, sent = append(append(joined, f.Payload...), make([]byte, int(f.Length)-len(f.Payload))...), sent+len(f.Payload)
		return nil
	})
	if err != nil || !bytes.Equal(joined, content) || sent > 3*64<<10 {
		t.Errorf("%d bytes were sent, for %d of content: %v", sent, len(joined), err)
	}
}

func TestMergedExtentsCoverTheSameBlocksOnceAndLoseNoData(t *testing.T) {
	draw := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var list []ceph.Extent
		var want, got [64]int // 1 for zeros, 2 for data
		level := map[bool]int{true: 1, false: 2}
		for offset := uint64(0); offset < 50; offset += draw.Uint64N(6) {
			e := ceph.Extent{Offset: offset, Length: 1 + draw.Uint64N(3), Zero: draw.IntN(2) == 0}
			list = merge(list, e)
			for i := e.Offset; i < e.Offset+e.Length; i++ {
				want[i] = max(want[i], level[e.Zero])
			}
			offset += e.Length - 1 // rounding lets neighbours share one block
		}
		for _, e := range list {
			for i := e.Offset; i < e.Offset+e.Length; i++ {
				got[i] += level[e.Zero]
			}
		}
		if got != want {
			t.Fatalf("%v, want %v", got, want)
		}
	}
}
