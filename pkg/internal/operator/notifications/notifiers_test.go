package notifications

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/notify"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/optest"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

func TestOnlyANodeThatShouldHaveAnAgentCountsAsSilent(t *testing.T) {
	agent := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: optest.Name.Namespace, Name: pods.AgentName(optest.Name.Name, "n1")}}
	got := (&Controller{Client: optest.NewClient(t, agent)}).clearRemovedNodes(t.Context(), optest.Name, []notify.Source{
		{Name: "node n1", SilentNode: "n1", Partial: true}, {Name: "node removed", SilentNode: "removed", Partial: true},
	})
	if !got[0].Partial || got[1].Partial || got[1].Name != "node removed" {
		t.Errorf("%+v", got)
	}
}

func TestAClusterThatIsBeingCreatedCausesNoMessages(t *testing.T) {
	c := &Controller{Client: optest.NewClient(t), Observer: &observe.Observer{}}
	c.Observer.Assume(optest.Name, observe.Observation{Err: errors.New("no monitor responds")})
	if sources := c.notifySources(t.Context(), optest.Name); sources != nil {
		t.Errorf("%+v", sources)
	}
}

func TestTheStateOverwritesNoConfigMapOfAnotherProgram(t *testing.T) {
	api := optest.NewClient(t, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: optest.Name.Namespace, Name: "ceph-notifications"}})
	err := notifyStore{api, optest.Name}.Save(t.Context(), nil)
	if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "ConfigMap ceph-notifications") {
		t.Error(err)
	}
}
