package rescue

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// mapTool fakes `ceph-objectstore-tool --op update-mon-db`, and records from which disks it has copied maps.
type mapTool struct {
	tools
	read []string
}

func (m *mapTool) Run(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	if !slices.Contains(cmd.Args, "update-mon-db") {
		return m.tools.Run(ctx, cmd)
	}
	disk, err := os.Readlink(filepath.Join(cmd.Args[1], "block"))
	m.read = append(m.read, disk)
	if disk == "damaged" { // the tool fails after it has written some maps
		err = errors.New("missing map")
	}
	return command.Result{}, errors.Join(err, os.WriteFile(filepath.Join(cmd.Args[len(cmd.Args)-1], disk), nil, 0o600))
}

func TestTheFirstReadableOSDIsReadTwice(t *testing.T) {
	for _, test := range []struct{ disks, want []string }{
		{[]string{"a"}, []string{"a", "a"}},
		{[]string{"a", "b"}, []string{"a", "a", "b"}},
		{[]string{"damaged", "b", "c"}, []string{"damaged", "b", "b", "c"}},
	} {
		var list []OSD
		for _, disk := range test.disks {
			list = append(list, OSD{Disk: disk, Device: disk})
		}
		n, tool := nodeWith(t, nil, "unused", ""), &mapTool{tools: tools{release: 18}}
		n.Runner, n.OSDs = tool, func(context.Context) ([]OSD, error) { return list, nil }
		if _, _, err := n.Gather(t.Context(), list); err != nil || !slices.Equal(tool.read, test.want) {
			t.Errorf("one machine with %q: read %q, %v", test.disks, tool.read, err)
		}
		tool.read = nil
		if _, err := n.collect(t.Context(), Collection{Name: "c"}); err != nil || !slices.Equal(tool.read, test.want) {
			t.Errorf("a node with %q: read %q, %v", test.disks, tool.read, err)
		}
	}
}
