package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestAnXFSIsMadeWithoutWhatTheKernelDoesNotKnow(t *testing.T) {
	const (
		old     = "[-m crc=0|1,finobt=0|1,uuid=xxx,rmapbt=0|1,reflink=0|1]"
		current = "[-m crc=0|1,inobtcount=0|1,bigtime=0|1] [-i sparse=0|1,nrext64=0|1]"
	)
	for _, c := range []struct {
		name    string
		kernel  [2]int
		usage   string
		options string
		want    string
	}{
		{"RHEL 8", [2]int{4, 18}, current, "", "-m bigtime=0 -m inobtcount=0 -i nrext64=0"},
		{"its own xfsprogs", [2]int{4, 18}, old, "", ""},
		{"Debian 11", [2]int{5, 10}, current, "", "-i nrext64=0"},
		{"a new kernel", [2]int{6, 12}, current, "", ""},
		{"what the user says stands", [2]int{5, 4}, current, "-m reflink=0,bigtime=1", "-m inobtcount=0 -i nrext64=0"},
		{"and so does his file", [2]int{5, 4}, current, "-c options=/usr/share/xfsprogs/mkfs/lts_5.4.conf", ""},
	} {
		fs := filesystems{run: runner(func(context.Context, command.Cmd) (command.Result, error) {
			return command.Result{Stderr: []byte(c.usage)}, &command.ExitError{Cmd: "mkfs.xfs", Code: 1}
		})}
		if got := strings.Join(fs.compatOptions(t.Context(), c.kernel, c.options), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMkfsXFSTakesWhatIsLeftOutBesideTheUsersOptions(t *testing.T) {
	tier.NeedPrograms(t, "mkfs.xfs")
	device := filepath.Join(t.TempDir(), "device")
	if err := os.WriteFile(device, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(device, int64(xfsMinimum)); err != nil {
		t.Fatal(err)
	}
	fs := filesystems{run: command.System{}}
	for _, options := range []string{"", "-m reflink=0 -i size=1024", "-m bigtime=0"} {
		args := append(fs.compatOptions(t.Context(), [2]int{4, 18}, options), strings.Fields(options)...)
		result, err := fs.run.Run(t.Context(), command.Cmd{Name: "mkfs.xfs", Args: append(args, "-N", device)})
		if output := string(result.Stdout); err != nil || strings.Contains(output, "bigtime=1") || strings.Contains(output, "inobtcount=1") ||
			strings.Contains(output, "nrext64=1") {
			t.Errorf("%v: %v\n%s", args, err, output)
		}
	}
}
