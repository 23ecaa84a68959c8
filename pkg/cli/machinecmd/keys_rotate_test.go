package machinecmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestRotationFailsIfAVolumeStaysUnmounted(t *testing.T) {
	var out strings.Builder
	var result rotationResult
	cmd := &cobra.Command{Use: "holdfast"}
	cmd.SetOut(&out)
	if err := reportRotation(cmd, result); err != nil {
		t.Errorf("with all volumes mounted: %v", err)
	}
	result.MissingMounts = []string{"m2: photos is not mounted"}
	if err := reportRotation(cmd, result); !errors.Is(err, fault.Precondition) || !strings.Contains(out.String(), "m2: photos") {
		t.Errorf("got %v after\n%s", err, &out)
	}
}
