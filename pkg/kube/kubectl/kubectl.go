// Package kubectl accesses the operator's cluster from an administrator's machine, by running kubectl with its current context.
//
// Invariant: commands that need keys or certificates run inside the pods. Only the export of the keys reads a Secret.
//
// It imports no Kubernetes library, to keep the holdfast binary small.
package kubectl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// DefaultNamespace is the namespace of the manifests in deploy/.
const DefaultNamespace = "holdfast-system"

// The containers of a monitor's pod.
const (
	MonContainer         = "mon"
	CoordinatorContainer = "coordinator"
)

// Time limits for a request to the API server, and for the probe that checks whether a pod's node is alive.
const (
	requestTimeout = 30 * time.Second
	probeTimeout   = 10 * time.Second
)

// Client works in one namespace.
type Client struct {
	Namespace string
	Runner    command.Runner
}

// Command returns a kubectl command for the client's namespace.
func (c Client) Command(args ...string) command.Cmd {
	return command.Cmd{Name: "kubectl", Args: append([]string{"--namespace=" + c.Namespace}, args...)}
}

// Exec returns the command that runs a program in a container. The flags are passed to `kubectl exec`.
func (c Client) Exec(pod, container string, argv []string, flags ...string) command.Cmd {
	return c.Command(slices.Concat([]string{"exec", pod, "--container=" + container}, flags, []string{"--"}, argv)...)
}

// CephTool returns the arguments that run ceph, rbd or rados as the administrator in a monitor's container. The arguments also set the
// environment variables, because pods created by an older operator lack them.
func CephTool(argv ...string) []string {
	line := []string{"env"}
	for _, v := range config.PodAdminEnvironment() {
		line = append(line, v[0]+"="+v[1])
	}
	return append(line, argv...)
}

func (c Client) get(ctx context.Context, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result, err := c.Runner.Run(ctx, c.Command(append([]string{"get"}, args...)...))
	return result.Stdout, err
}

// Get decodes the JSON of `kubectl get` into a value. If a named object does not exist, the value stays unchanged.
func (c Client) Get(ctx context.Context, into any, args ...string) error {
	out, err := c.get(ctx, slices.Concat(args, []string{"--ignore-not-found", "--output=json"})...)
	if err != nil || len(out) == 0 {
		return err
	}
	if err := json.Unmarshal(out, into); err != nil {
		return fmt.Errorf("decode the %s from kubectl: %w", args[0], err)
	}
	return nil
}

// MonitorPod returns a monitor pod in which the given container can currently run commands, and whether that pod is ready. Ready pods are
// preferred, but without a quorum no pod is ready. Each candidate is probed, because the pods of a dead node still appear ready for about a
// minute.
func (c Client) MonitorPod(ctx context.Context, container string) (pod string, ready bool, err error) {
	listed, err := c.get(ctx, "pods", "--selector=holdfast.io/kind=mon",
		`--output=jsonpath={range .items[*]}{.metadata.name}={.status.phase},{.status.conditions[?(@.type=="Ready")].status} {end}`)
	if err != nil {
		return "", false, fmt.Errorf("find the monitors' pods in the namespace %s: %w", c.Namespace, err)
	}
	var failures []error
	for i, state := range []string{"=Running,True", "=Running,False"} {
		for entry := range strings.FieldsSeq(string(listed)) {
			name, found := strings.CutSuffix(entry, state)
			if !found {
				continue
			}
			if err = c.probe(ctx, name, container); err == nil {
				return name, i == 0, nil
			}
			failures = append(failures, err)
		}
	}
	if len(failures) > 0 {
		return "", false, fault.New(fault.Unavailable,
			"cannot run a command in any monitor pod in the namespace %s: %w", c.Namespace, errors.Join(failures...))
	}
	return "", false, fault.New(fault.Unavailable,
		"no monitor pod is running in the namespace %s: `kubectl get cephclusters.holdfast.io --all-namespaces` shows the cluster's "+
			"namespace and status",
		c.Namespace)
}

func (c Client) probe(ctx context.Context, pod, container string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := c.Runner.Run(ctx, c.Exec(pod, container, []string{"true"}))
	return err
}

// In returns a runner for programs in a container. The target is a pod's name, or deployment/NAME. Each program has a minute.
func (c Client) In(target, container string) command.Runner {
	return inContainer{c, target, container, nil}
}

// AsAdministrator is In for Ceph's tools in a monitor's pod.
func (c Client) AsAdministrator(pod string) command.Runner {
	return inContainer{c, pod, MonContainer, CephTool()}
}

type inContainer struct {
	client            Client
	target, container string
	prefix            []string
}

func (r inContainer) Run(ctx context.Context, cmd command.Cmd) (command.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return r.client.Runner.Run(ctx, r.client.Exec(r.target, r.container, slices.Concat(r.prefix, []string{cmd.Name}, cmd.Args)))
}

// BeingDeleted is among the results of SecretKeys for a Secret that waits for its finalizers. No key can have this name.
const BeingDeleted = "(deleted)"

// SecretKeys returns the names of a Secret's entries, and none of their values. The list is empty if the Secret does not exist.
func (c Client) SecretKeys(ctx context.Context, name string) ([]string, error) {
	out, err := c.get(ctx, "secret/"+name, "--ignore-not-found",
		"--output=go-template={{range $key, $_ := .data}}{{$key}} {{end}}{{if .metadata.deletionTimestamp}}"+BeingDeleted+"{{end}}")
	if err != nil {
		return nil, err
	}
	return append([]string{}, strings.Fields(string(out))...), nil
}
