package daemon_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// Each run leaves one more table in the store, and RocksDB would compact four of them while ceph-mon exits.
func TestInjectingAMonitorMapStartsNoCompaction(t *testing.T) {
	tier.System(t)
	const runs = 7
	dir, monitor := t.TempDir(), config.Ref{Kind: config.Mon, ID: "a"}
	conf, monmap := filepath.Join(dir, "ceph.conf"), filepath.Join(dir, "monmap")
	settings := "[global]\nfsid = 6c1f2b0e-5d0a-4a39-9a55-0c9d3c1e7b42\nauth_cluster_required = none\nauth_service_required = none\n" +
		"mon_data = " + dir + "/store\nrun_dir = " + dir + "\nlog_file = " + dir + "/log\nmon_data_avail_crit = 0\n"
	if err := os.WriteFile(conf, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, cmd := range append([]command.Cmd{
		{Name: "monmaptool", Args: []string{"--conf", conf, "--create", "--add", "a", "127.0.0.1", monmap}},
		{Name: "ceph-mon", Args: []string{"--conf", conf, "--id", "a", "--mkfs", "--monmap", monmap}},
	}, slices.Repeat([]command.Cmd{daemon.InjectMapCommand(conf, monitor, monmap)}, runs)...) {
		if _, err := (command.System{}).Run(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	log, err := os.ReadFile(filepath.Join(dir, "log"))
	if err != nil || !strings.Contains(string(log), "table_file_creation") || strings.Contains(string(log), "compaction_started") {
		t.Errorf("the log shows a compaction, or no new table: %v", err)
	}
}
