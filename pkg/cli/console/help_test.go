package console

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
)

func TestPermissionErrorAdvisesSudo(t *testing.T) {
	denied := fmt.Errorf("ask the supervisor: %w", syscall.EACCES)
	if err := withSudo(denied, 1000); err == nil || !strings.HasPrefix(err.Error(), "this command requires root: run it with sudo") ||
		!errors.Is(err, syscall.EACCES) {
		t.Error(err)
	}
	for _, same := range []error{withSudo(denied, 0), withSudo(nil, 1000)} {
		if same != nil && same.Error() != denied.Error() {
			t.Error(same)
		}
	}
}
