package mounts

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestServicesWithOpenFilesOnVolumesAreFound(t *testing.T) {
	proc := t.TempDir()
	for pid, p := range map[string][3]string{
		"1": {"/system.slice/nginx.service", "cwd", "/mnt/data"},
		"2": {"/system.slice/system-postgresql.slice/postgresql@15-main.service", "fd/3", "/mnt/data/wal"},
		"3": {"/system.slice/cron.service", "fd/3", "/mnt/database"},
		"4": {"/user.slice/user-0.slice/user@0.service/app.slice/a.service", "cwd", "/mnt/data"},
	} {
		dir := filepath.Join(proc, pid)
		if err := errors.Join(os.MkdirAll(dir+"/fd", 0o700), os.WriteFile(dir+"/cgroup", []byte("0::"+p[0]+"\n"), 0o600),
			os.Symlink(p[2], filepath.Join(dir, p[1]))); err != nil {
			t.Fatal(err)
		}
	}
	if got := servicesUsing(proc, []string{"/mnt/data"}); !slices.Equal(got, []string{"nginx.service", "postgresql@15-main.service"}) {
		t.Errorf("found %q", got)
	}
}
