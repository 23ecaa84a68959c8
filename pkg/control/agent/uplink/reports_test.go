package uplink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

func TestAnUnchangedReportIsSentOnlyToALeaderThatLacksIt(t *testing.T) {
	var report string
	var calls []string
	var responses []*v1.PutReportResponse
	r := &reporter{
		report: func() ([]byte, error) { return []byte(report), nil },
		locate: func(disk string) (string, error) { return "", errors.New("no " + disk) },
		put: func(_ context.Context, in *v1.PutReportRequest) (response *v1.PutReportResponse, _ error) {
			calls = append(calls, fmt.Sprint(string(in.GetReport()), in.GetLocated().GetError()))
			if len(responses) > 0 {
				response, responses = responses[0], responses[1:]
			}
			return response, nil
		},
	}
	for _, c := range []struct {
		name, report string
		responses    []*v1.PutReportResponse
		want         []string
	}{
		{"first", "a", nil, []string{"a"}},
		{"unchanged", "a", nil, []string{""}},
		{"changed", "b", nil, []string{"b"}},
		{"new leader", "b", []*v1.PutReportResponse{{SendReport: true}}, []string{"", "b"}},
		{"locate", "b", []*v1.PutReportResponse{{Locate: &v1.LocateOrder{Id: "1", Disk: "d1"}}}, []string{"", "no d1"}},
		{"afterwards", "b", nil, []string{""}},
	} {
		report, responses, calls = c.report, c.responses, nil
		if err := r.send(t.Context()); err != nil || !slices.Equal(calls, c.want) {
			t.Errorf("%s: sent %q, want %q: %v", c.name, calls, c.want, err)
		}
	}
}
