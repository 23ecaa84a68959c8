package placement

import (
	"os/exec"
	"testing"
)

// BenchmarkSmallCluster plans six OSDs whose PGs have sizes that put the optimum out of reach. The baseline is the same cluster with PGs
// of one size, which needs no search. It measures the CPU time of whole processes.
func BenchmarkSmallCluster(b *testing.B) {
	const dir = "testdata/six-osds/"
	seconds := func(more ...string) float64 {
		arguments := append([]string{"placement", "balance", "--osdmap", dir + "osd.json", "--crush", dir + "crush.txt"}, more...)
		cmd := exec.CommandContext(b.Context(), "../../../bin/holdfast", arguments...)
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	}
	var hard, easy float64
	for b.Loop() {
		hard += seconds("--pgs", dir+"pg.json")
		easy += seconds()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(hard/float64(b.N), "CPU-s")
	b.ReportMetric(hard/easy, "times-the-easy-cluster")
}
