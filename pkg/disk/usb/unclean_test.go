package usb

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

func TestUncleanFilesystems(t *testing.T) {
	const (
		tools = `PATH=$PATH:/usr/sbin; truncate -s 40M fs; poke() { printf "$2" | dd of=fs bs=1 seek="$1" conv=notrunc status=none; }; `
		exFAT = `poke 3 'EXFAT   '; ` // only the boot sector's flags matter
	)
	for name, c := range map[string]struct{ kind, script, want string }{
		"FAT16":                  {"vfat", "mkfs.vfat -F 16 fs", ""},
		"FAT32":                  {"vfat", "mkfs.vfat -F 32 fs", ""},
		"FAT16, pulled":          {"vfat", `mkfs.vfat -F 16 fs; poke 37 '\1'; ! fsck.vfat -n fs`, "fsck.vfat -p"},
		"FAT32, pulled":          {"vfat", `mkfs.vfat -F 32 fs; poke 65 '\1'; ! fsck.vfat -n fs`, "fsck.vfat -p"},
		"FAT32, pulled on a Mac": {"vfat", `mkfs.vfat -F 32 -R 32 fs; poke 16391 '\7'; ! fsck.vfat -n fs`, "fsck.vfat -p"},
		"FAT32, repaired":        {"vfat", `mkfs.vfat -F 32 -R 32 fs; poke 65 '\1'; poke 16391 '\7'; fsck.vfat -p fs || fsck.vfat -n fs`, ""},
		"exFAT":                  {"exfat", exFAT + `poke 106 '\1'`, ""},
		"exFAT, pulled":          {"exfat", exFAT + `poke 106 '\2'`, "fsck.exfat -p"},
		"NTFS":                   {"ntfs", "mkntfs -FQq fs", ""},
		"NTFS, hibernated":       {"ntfs", "mkntfs -FQq fs; printf hibr > h; truncate -s 8K h; ntfscp fs h hiberfil.sys", "hibernated"},
		"ext4 has a journal":     {"ext4", `poke 37 '\1'`, ""},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", tools+c.script)
		cmd.Dir = t.TempDir()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		got, err := Finder{Run: command.System{}}.whyUnclean(t.Context(), Filesystem{Kind: c.kind, Device: filepath.Join(cmd.Dir, "fs")})
		if err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
