package sizing

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/cephconf"
)

const gib, mib = storage.GiB, storage.MiB

func withDisks(total storage.Bytes, osds int, disk Disk) Machine {
	m := Machine{Memory: Memory{Total: total, OSDs: osds}, Disks: map[config.Ref]Disk{}}
	for id := range osds {
		m.Disks[config.OSDRef(id)] = disk
	}
	return m
}

func asMember(m Machine) Machine {
	m.IsMember = true
	return m
}

func valueOf(m Machine, r config.Ref, name string) string {
	for _, o := range m.Defaults(r) {
		if o.Name == name {
			return o.Value
		}
	}
	return ""
}

func TestTheSettingsFollowTheMachine(t *testing.T) {
	large, files := Disk{Data: 4000 * gib}, Machine{Memory: Memory{Total: 64 * gib, OSDs: 3}}
	for name, c := range map[string]struct {
		machine     Machine
		osd, mds    storage.Bytes
		differences string
	}{
		"files":               {files, 896 * mib, 128 * mib, "caches buffers logs recovery"},
		"a member with files": {asMember(files), 896 * mib, 4 * gib, "caches buffers recovery"},
		"much memory":         {withDisks(256*gib, 4, large), 4 * gib, 4 * gib, ""},
		"some memory":         {withDisks(20*gib, 4, large), 2 * gib, 1280 * mib, ""},
		"just enough":         {withDisks(7*gib, 4, large), 896 * mib, 448 * mib, "buffers"},
		"4 GiB and six OSDs":  {withDisks(4*gib, 6, large), 896 * mib, 128 * mib, "caches buffers logs"},
		"such a member":       {asMember(withDisks(4*gib, 6, large)), 896 * mib, 128 * mib, "caches buffers budget"},
		"unknown memory":      {withDisks(0, 1, large), 896 * mib, 128 * mib, "caches buffers logs"},
		"a tiny disk":         {withDisks(256*gib, 1, Disk{Data: 8 * gib}), 4 * gib, 4 * gib, "buffers"},
		"a tiny DB device":    {withDisks(256*gib, 1, Disk{Data: 4000 * gib, DB: gib}), 4 * gib, 4 * gib, "buffers"},
	} {
		var differences []string
		for _, pair := range [][2]string{
			{"caches", "bluestore_cache_autotune"}, {"buffers", "bluestore_rocksdb_options"}, {"logs", "osd_max_pg_log_entries"},
			{"recovery", "osd_recovery_sleep_hdd"}, {"budget", "osd_target_pg_log_entries_per_osd"},
		} {
			if valueOf(c.machine, config.OSDRef(0), pair[1]) != "" {
				differences = append(differences, pair[0])
			}
		}
		got := fmt.Sprint(differences, valueOf(c.machine, config.OSDRef(0), "osd_memory_target"), " ",
			valueOf(c.machine, config.Ref{Kind: config.MDS}, "mds_cache_memory_limit"))
		if want := fmt.Sprintf("[%s]%d %d", c.differences, c.osd, c.mds); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
		if why := c.machine.WhySmallCaches(); (why != "") != (len(c.machine.Disks) > 0 && slices.Contains(differences, "caches")) {
			t.Errorf("%s: the status would say %q", name, why)
		}
	}
}

func TestTunedCachesNeverExceedTheirShare(t *testing.T) {
	for total := gib; total <= 128*gib; total += 384 * mib {
		for osds := 1; osds <= 32; osds++ {
			for _, m := range []Memory{{total, 0, osds}, {128 * gib, total, osds}, {total, 2 * total, osds}} {
				forOSDs, allowed := storage.Bytes(osds)*m.Cache(config.OSD), total/8*5
				if m.Limit == total {
					allowed = total - otherDaemons
				}
				if !m.IsLow() && (forOSDs > allowed/5*4+mib || forOSDs+2*m.Cache(config.MDS) > allowed+smallMDSCache) {
					t.Fatalf("%+v: the OSDs get %s, and the MDS %s", m, forOSDs, m.Cache(config.MDS))
				}
			}
		}
	}
}

func TestNoDefaultIsHiddenByCephConfOrSplitAtASpace(t *testing.T) {
	fixed := cephconf.Parse(config.Config{}.CephConf() + config.Config{Machines: true}.CephConf())
	for _, kind := range []config.Kind{config.Mon, config.Mgr, config.MDS, config.OSD} {
		for _, o := range (Machine{}).Defaults(config.Ref{Kind: kind}) {
			if strings.Contains(o.Value, " ") || slices.ContainsFunc(fixed, func(f cephconf.Option) bool { return f.Name == o.Name }) {
				t.Errorf("%s: %+v", kind, o)
			}
		}
	}
}

func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestTheMachineIsReadFromItsFiles(t *testing.T) {
	for name, c := range map[string]struct {
		file, text string
		want       Memory
	}{
		"plain":           {"other", "", Memory{Total: 8 * gib, OSDs: 2}},
		"a limit":         {"d/memory-limit", "2GiB\n", Memory{Total: 8 * gib, Limit: 2 * gib, OSDs: 2}},
		"no limit":        {"d/memory-limit", "auto\n", Memory{Total: 8 * gib, OSDs: 2}},
		"a damaged limit": {"d/memory-limit", "", Memory{OSDs: 2}},
		"no meminfo":      {"proc/meminfo", "", Memory{OSDs: 2}},
		"cgroup 2":        {"sys/fs/cgroup/a/memory.max", "1073741824\n", Memory{Total: gib, OSDs: 2}},
		"cgroup 1":        {"sys/fs/cgroup/memory/c/memory.limit_in_bytes", "1073741824\n", Memory{Total: gib, OSDs: 2}},
	} {
		files := map[string]string{
			"proc/meminfo": "MemTotal:  8388608 kB\n", "proc/self/cgroup": "4:memory:/c\n0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "max\n",
			"d/osd.0/block": "", "d/osd.1/keyring": "", "d/osd.2/keyring": "",
		}
		files[c.file] = c.text
		root := writeFiles(t, files)
		paths := config.Paths{Dir: filepath.Join(root, "d")}
		if err := os.Symlink("missing", paths.Block(1)); err != nil {
			t.Fatal(err)
		}
		m := read(root, paths)
		_, isOnDisk := m.Disks[config.OSDRef(1)]
		if m.Memory != c.want || len(m.Disks) != 1 || !isOnDisk || (m.Err != nil) != (c.want.Total == 0) {
			t.Errorf("%s: %+v", name, m)
		}
	}
}

func TestTheOSDsOfAnotherClusterGetNoSettings(t *testing.T) {
	if cmd := WithDefaults(command.Cmd{}, config.Paths{Dir: t.TempDir()}, config.OSDRef(0)); len(cmd.Env) > 0 {
		t.Errorf("got %q", cmd.Env)
	}
}

func TestABadLimitIsRefused(t *testing.T) {
	for _, text := range []string{"", "8", "512MiB", "-2GiB", "half", "1PiB"} {
		if err := CheckLimit(text); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestWithoutTcmallocTheWriteBuffersCountOnTopOfTheCaches(t *testing.T) {
	for total, hasSmallBuffers := range map[storage.Bytes]bool{20 * gib: true, 48 * gib: true, 64 * gib: false} {
		m := withDisks(total, 4, Disk{Data: 4000 * gib})
		m.LacksTcmalloc = true
		options := valueOf(m, config.OSDRef(0), "bluestore_rocksdb_options")
		if strings.Contains(options, "max_total_wal_size") != hasSmallBuffers {
			t.Errorf("%s: %q", total, options)
		}
	}
}
