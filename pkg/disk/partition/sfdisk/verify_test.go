package sfdisk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// onFile runs the real programs on a file, and works around blockdev, which does not support files. It calls its callback after sfdisk has
// read a script.
type onFile struct{ after func() }

func (r onFile) Run(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	if cmd.Name == "blockdev" {
		return command.Result{Stdout: []byte("512\n")}, nil
	}
	if cmd.Stdin != nil && r.after != nil {
		defer r.after()
	}
	return command.System{}.Run(ctx, cmd)
}

func TestAnEditThatChangesOtherBytesIsReported(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	must(err)
	defer file.Close()
	must(file.Truncate(64 << 20))
	tool, ctx, disk := Tool{Run: onFile{}}, t.Context(), file.Name()
	poke := func(at int64, text string) func() {
		return func() { _, err := file.WriteAt([]byte(text), at); must(err) }
	}
	must(tool.Label(ctx, disk, "d12beaa8-e416-8343-9ccf-cf3c9b29b56b", storage.MiB))
	poke(0, "boot code")()
	poke(64<<10, "description")()
	first := Partition{UUID: "1f54f8ce-989e-8f4c-93df-cf6d4022b9a5", Name: "a", Start: storage.MiB, Size: 8 * storage.MiB}
	second := Partition{UUID: "2f54f8ce-989e-8f4c-93df-cf6d4022b9a5", Name: "b", Start: 9 * storage.MiB, Size: storage.MiB}
	must(tool.Add(ctx, disk, first, TypeRAID))
	must(tool.Add(ctx, disk, second, TypeRAID))
	must(tool.Resize(ctx, disk, 2, 2*storage.MiB))
	must(file.Truncate(128 << 20))
	must(tool.Relocate(ctx, disk))

	for name, stray := range map[string]func(){
		"boot code": poke(3, "X"), "gap": poke(64<<10, "X"),
		"another entry": func() { must(tool.sfdisk(ctx, ",2048\n", "--force", "--partno", "1", disk)) },
	} {
		if err := (Tool{Run: onFile{stray}}).Resize(ctx, disk, 2, 4*storage.MiB); !errors.Is(err, fault.Aborted) {
			t.Errorf("%s: %v", name, err)
		}
	}
	second.Device = disk + "2"
	must(tool.Delete(ctx, disk, second))
}
