package operator

import (
	"context"
	"errors"
	"log/slog"
	"testing"
)

func TestOnlySomeFailuresStopAPass(t *testing.T) {
	var ran string
	step := func(name string, rank int, err error) clusterStep {
		return clusterStep{name, func(context.Context) error { ran += name; return err }, rank}
	}
	minor, major, fatal := errors.New("minor"), errors.New("major"), errors.New("fatal")
	steps := []clusterStep{step("a", 2, minor), step("b", stopsPass, nil), step("c", 1, major), step("d", 3, minor)}
	if err := runSteps(t.Context(), slog.New(slog.DiscardHandler), steps); !errors.Is(err, major) || ran != "abcd" {
		t.Errorf("%s ran: %v", ran, err)
	}
	ran, steps[1] = "", step("b", stopsPass, fatal)
	if err := runSteps(t.Context(), slog.New(slog.DiscardHandler), steps); !errors.Is(err, fatal) || ran != "ab" {
		t.Errorf("%s ran: %v", ran, err)
	}
}
