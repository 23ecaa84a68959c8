package convert

import (
	"fmt"
	"strconv"
	"testing"
)

// BenchmarkPools should take ten times as long for ten times the pools.
func BenchmarkPools(b *testing.B) {
	const pool = "---\napiVersion: ceph.rook.io/v1\nkind: CephBlockPool\nmetadata: {name: p%d, namespace: rook-ceph}\n" +
		"spec: {failureDomain: host, replicated: {size: 3}}\n"
	for _, pools := range []int{1000, 10_000} {
		var text []byte
		for i := range pools {
			text = fmt.Appendf(text, pool, i)
		}
		b.Run(strconv.Itoa(pools), func(b *testing.B) {
			v := converter(b)
			for b.Loop() {
				if result, err := v.Convert([]File{{Name: "pools.yaml", Data: text}}, Options{Namespace: "holdfast"}); !result.Converted {
					b.Fatal(result.Report, err)
				}
			}
		})
	}
}
