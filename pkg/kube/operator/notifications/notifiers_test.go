package notifications

import (
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

func TestOnlyANodeThatShouldHaveAnAgentCountsAsSilent(t *testing.T) {
	agent := &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: operatortest.Name.Namespace, Name: pods.AgentName(operatortest.Name.Name, "n1")},
	}
	got := (&Controller{Client: operatortest.NewClient(t, agent)}).clearRemovedNodes(t.Context(), operatortest.Name, []notify.Source{
		{Name: "node n1", SilentNode: "n1", Partial: true}, {Name: "node removed", SilentNode: "removed", Partial: true},
	})
	if !got[0].Partial || got[1].Partial || got[1].Name != "node removed" {
		t.Errorf("%+v", got)
	}
}

func TestAClusterThatIsBeingCreatedCausesNoMessages(t *testing.T) {
	c := &Controller{Client: operatortest.NewClient(t), Observer: &observe.Observer{}}
	c.Observer.Assume(operatortest.Name, observe.Observation{Err: errors.New("no monitor responds")})
	if sources := c.notifySources(t.Context(), operatortest.Name); sources != nil {
		t.Errorf("%+v", sources)
	}
}

func TestTheStateOverwritesNoConfigMapOfAnotherProgram(t *testing.T) {
	api := operatortest.NewClient(t, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: operatortest.Name.Namespace, Name: "ceph-notifications"},
	})
	err := notifyStore{api, operatortest.Name}.Save(t.Context(), nil)
	if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "ConfigMap ceph-notifications") {
		t.Error(err)
	}
}
