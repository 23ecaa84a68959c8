package model

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const exampleSteps = "\ufeff# seed 1\r\ncreate m1 xfs v1\r\n\nsnapshot v1 m2 s2 kill=400ms &  # 3s\nrecover"

func TestStepsAreRead(t *testing.T) {
	got, err := ParseSteps(exampleSteps)
	want := []Step{
		{Operation: "create", Arguments: []string{"m1", "xfs", "v1"}},
		{Operation: "snapshot", Arguments: []string{"v1", "m2", "s2"}, Kill: 400 * time.Millisecond, Concurrent: true},
		{Operation: "recover"},
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Error(err, diff)
	}
	if _, err := ParseSteps("recover\nmount v1 m1 kill=soon"); err == nil || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("a wrong duration gives %v", err)
	}
}

func FuzzStepsSurviveARoundTrip(f *testing.F) {
	f.Add(exampleSteps)
	f.Add("& & kill=1ns x")
	f.Fuzz(func(t *testing.T, text string) {
		steps, _ := ParseSteps(text)
		for _, s := range steps {
			again, err := ParseSteps("\n" + s.String())
			if diff := cmp.Diff([]Step{s}, again); err != nil || diff != "" {
				t.Error(err, diff)
			}
		}
	})
}
