package clustercmd

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
)

const (
	// notifyTestAnnotation duplicates v1alpha1.NotifyTest, because importing that package would link Kubernetes' libraries into the CLI.
	notifyTestAnnotation = "holdfast.io/notify-test"
	notifyTestTimeout    = 90 * time.Second
)

// notificationStatus mirrors v1alpha1.NotificationStatus.
type notificationStatus struct {
	Name         string    `json:"name"`
	Type         string    `json:"type"`
	Destination  string    `json:"destination,omitempty"`
	DelaySeconds int       `json:"delaySeconds,omitempty"`
	Delivered    time.Time `json:"delivered,omitzero"`
	Queued       int       `json:"queued,omitempty"`
	Error        string    `json:"error,omitempty"`
	Failing      bool      `json:"failing,omitempty"`
	TestRequest  string    `json:"testRequest,omitempty"`
	TestError    string    `json:"testError,omitempty"`
}

func (s *kubernetesStatus) targets() []notify.Status {
	list := []notify.Status{}
	for _, n := range s.Notifications {
		list = append(list, notify.Status{
			Name: n.Name, Type: notify.Type(n.Type), Destination: n.Destination, DelaySeconds: n.DelaySeconds, Delivered: n.Delivered,
			Queued: n.Queued, Error: n.Error, Failing: n.Failing,
		})
	}
	return list
}

// explainKubernetesTargets refuses to change targets, because the user's manifest of the CephCluster owns them.
func explainKubernetesTargets(_ *cobra.Command, client kubectl.Client, _ []string) error {
	return fault.New(fault.Unsupported, "on Kubernetes, the targets are part of the CephCluster. Put a target's secrets (url and token, "+
		"or password) into a Secret:\n"+
		"  kubectl -n %[1]s create secret generic notify-phone --from-file=url=FILE\n"+
		"Then add the target to spec.notifications, or remove it there:\n"+
		"  kubectl -n %[1]s edit cephclusters.holdfast.io\n"+
		"    notifications:\n"+
		"      - {name: phone, secretName: notify-phone, webhook: {format: ntfy}}\n"+
		"`kubectl explain cephclusters.spec.notifications --api-version=holdfast.io/v1alpha1` describes all fields",
		shell.Quote(client.Namespace))
}

func runKubernetesNotifyList(cmd *cobra.Command, client kubectl.Client, _ []string) error {
	status, err := readKubernetesStatus(cmd.Context(), client)
	if err != nil {
		return err
	}
	if status.Outdated != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: this list may be outdated, and notifications may not be sent: %s\n", status.Outdated)
	} else if len(status.Notifications) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "there are no targets for notifications: add one to spec.notifications of the CephCluster")
	}
	return emitTargets(cmd, status.targets())
}

func runKubernetesNotifyTest(cmd *cobra.Command, client kubectl.Client, args []string) error {
	status, err := readKubernetesStatus(cmd.Context(), client)
	if err != nil {
		return err
	}
	all := status.targets()
	switch {
	case status.Outdated != "":
		return fault.New(fault.Precondition, "only the operator can send notifications, but %s. Next step: %s",
			status.Outdated, status.Verdict.Next)
	case len(all) == 0 || len(args) > 0 && !slices.ContainsFunc(all, func(s notify.Status) bool { return s.Name == args[0] }):
		return fault.New(fault.NotFound,
			"the operator reports no such target for notifications: add it to spec.notifications of the CephCluster %s", status.Name)
	}
	return testTargets(cmd, all, args, func(ctx context.Context, name string) error { return requestTest(ctx, client, status.Name, name) })
}

// requestTest asks the operator for a test message, and waits until the result appears in the cluster's status.
func requestTest(ctx context.Context, client kubectl.Client, cluster, target string) error {
	limited, cancel := context.WithTimeout(ctx, notifyTestTimeout)
	defer cancel()
	request := target + "/" + strings.ToLower(rand.Text()[:10])
	annotate := client.Command("annotate", "--overwrite", "cephclusters.holdfast.io", cluster, notifyTestAnnotation+"="+request)
	if _, err := client.Runner.Run(limited, annotate); err != nil {
		return fmt.Errorf("request a test notification (this needs permission to patch the CephCluster): %w", err)
	}
	err := wait.Until(limited, time.Second, func() (bool, error) {
		status, err := readKubernetesStatus(limited, client)
		if err != nil {
			return false, err
		}
		i := slices.IndexFunc(status.Notifications, func(n notificationStatus) bool { return n.TestRequest == request })
		if i >= 0 && status.Notifications[i].TestError != "" {
			return false, fault.New(fault.Unavailable, "%s", status.Notifications[i].TestError)
		}
		return i >= 0, nil
	})
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return fault.New(fault.Unavailable,
			"the operator reported no result of the test within %s: check `kubectl -n %s logs deploy/holdfast-operator`",
			notifyTestTimeout, shell.Quote(client.Namespace))
	}
	return err
}
