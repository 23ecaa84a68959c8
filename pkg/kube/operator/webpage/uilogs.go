package webpage

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/support"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

// The limits of a log on the web page.
const uiLogLines, uiLogBytes = 3000, 8 << 20

// podLogs implements backend.Logs for the pods in the operator's namespace. A log's name is POD/CONTAINER, with /previous for the run
// before a restart.
type podLogs struct {
	*Controller
}

func (l podLogs) Names(ctx context.Context) (names []string, _ error) {
	var list corev1.PodList
	if err := l.List(ctx, &list, client.InNamespace(l.Namespace)); err != nil {
		return nil, fmt.Errorf("list the pods: %w", err)
	}
	var own []string
	for _, pod := range list.Items {
		into := &names
		if pod.Name == l.Pod {
			into = &own
		}
		for _, c := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
			*into = append(*into, pod.Name+"/"+c.Name)
			if c.RestartCount > 0 {
				*into = append(*into, pod.Name+"/"+c.Name+"/previous")
			}
		}
	}
	slices.Sort(names)
	return append(own, names...), nil
}

func (l podLogs) Tail(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
	defer cancel()
	api, err := coreclient.NewForConfig(l.API)
	if err != nil {
		return "", fmt.Errorf("connect to Kubernetes: %w", err)
	}
	pod, container, _ := strings.Cut(name, "/")
	options := &corev1.PodLogOptions{TailLines: new(int64(uiLogLines)), LimitBytes: new(int64(uiLogBytes))}
	options.Container, options.Previous = strings.CutSuffix(container, "/previous")
	data, err := api.Pods(l.Namespace).GetLogs(pod, options).Do(ctx).Raw()
	switch {
	case apierrors.IsForbidden(err):
		return "", fault.New(fault.Denied, "the operator lacks permission to read logs: apply the current deploy/operator.yaml")
	case err != nil:
		return "", fmt.Errorf("read the log: %w", err)
	case len(data) >= uiLogBytes:
		err = fault.New(fault.Range, "the lines are so long that the newest ones are missing: use `kubectl logs`")
	}
	return support.Redact(string(data[:bytes.LastIndexByte(data, '\n')+1])), err // a truncated key would not be recognised
}
