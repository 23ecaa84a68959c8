package nas

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

type reloadCounter struct{ calls *int }

func (r reloadCounter) Run(context.Context, command.Cmd) (command.Result, error) {
	*r.calls++
	return command.Result{}, nil
}

func TestTheAssemblyOfArraysIsSuspendedAndResumed(t *testing.T) {
	reloads := 0
	m := Machine{Root: t.TempDir(), Run: reloadCounter{&reloads}}
	if err := m.SuspendAssembly(t.Context()); !errors.Is(err, fault.Unsupported) {
		t.Errorf("without udev: %v", err)
	}
	err := errors.Join(os.MkdirAll(filepath.Join(m.Root, "run/udev/control"), 0o700), m.SuspendAssembly(t.Context()))
	if masks, _ := os.ReadDir(m.runtimeRules("")); err != nil || len(masks) != len(assemblyRules) || reloads != 1 {
		t.Errorf("%v after %d reloads: %v", masks, reloads, err)
	}
	err = errors.Join(m.ResumeAssembly(t.Context()), m.ResumeAssembly(t.Context()))
	if masks, _ := os.ReadDir(m.runtimeRules("")); err != nil || len(masks) > 0 || reloads != 2 {
		t.Errorf("%v after %d reloads: %v", masks, reloads, err)
	}
	own := filepath.Join(m.Root, "etc/udev/rules.d", assemblyRules[0])
	err = errors.Join(os.MkdirAll(filepath.Dir(own), 0o700), os.WriteFile(own, []byte("RUN"), 0o600), m.SuspendAssembly(t.Context()))
	if !errors.Is(err, fault.Precondition) {
		t.Errorf("with rules that take precedence: %v", err)
	}
}
