package operator

import (
	"context"
	"log/slog"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

func TestUnreadableSharesAreUnknownInTheMetrics(t *testing.T) {
	fail := func(context.Context) ([]health.Check, error) { return nil, fault.Unavailable }
	checks := shareChecksOrUnknown(t.Context(), slog.New(slog.DiscardHandler), fail)
	if len(checks) != 1 || checks[0].Severity != health.Unknown {
		t.Errorf("%+v", checks)
	}
}
