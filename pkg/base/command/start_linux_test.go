package command_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

func TestAStartedProgramCanBeFoundByItsCommandLine(t *testing.T) {
	for i := range 200 {
		started, err := command.Start(command.Cmd{Name: "sleep", Args: []string{"60"}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", started.Pid))
		_ = started.Kill()
		_, _ = started.Wait()
		if string(line) != "sleep\x0060\x00" {
			t.Fatalf("start %d has the command line %q: %v", i, line, err)
		}
	}
}
