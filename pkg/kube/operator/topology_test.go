package operator

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

func TestLabelsOfNodesWithOSDsBecomeLocations(t *testing.T) {
	full, zoned, diskless := operatortest.Node("n1"), operatortest.Node("n2"), operatortest.Node("n3")
	full.Labels = map[string]string{"topology.kubernetes.io/zone": "a", "topology.rook.io/rack": "r1", "topology.rook.io/host": "other"}
	zoned.Labels = map[string]string{"topology.kubernetes.io/zone": "b"}
	diskless.Labels = zoned.Labels
	wanted, err := bed(t, full, zoned, diskless).locations(t.Context(), observe.Observation{Nodes: map[int]string{0: "n1", 1: "n2", 2: "n2"}})
	if got := fmt.Sprint(wanted); err != nil || got != "map[n1:[rack r1 zone a] n2:[zone b]]" {
		t.Errorf("%s, %v", got, err)
	}
	warnings := missingLabels(wanted, []string{"n2", "n1", "n2"})
	if len(warnings) != 1 || !strings.Contains(warnings[0], "topology.rook.io/rack is missing on 1 node with OSDs, such as n2") {
		t.Errorf("%q", warnings)
	}
}

func TestAFailedSearchForPodProblemsIsAWarningUntilOneSucceeds(t *testing.T) {
	failed := errors.New("forbidden")
	warnings := conditions.WithCheckFailure(conditions.WithCheckFailure([]string{"other"}, "pods", failed), "pods", failed)
	if len(warnings) != 2 || !strings.Contains(warnings[1], "cannot check") || len(conditions.WithCheckFailure(warnings, "pods", nil)) != 1 {
		t.Errorf("%q", warnings)
	}
}
