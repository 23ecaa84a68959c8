// Package steps has the commands that take over a Rook cluster. They do what needs an administrator's permissions, and leave the
// daemons to the operator.
//
// Invariants: every step can be repeated, so a command continues after it was killed. The state's ConfigMap is created first and deleted
// last. No value of a Secret is printed or passed on.
//
// It must not import Kubernetes' libraries, because the CLI links it.
package steps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// Takeover is a take-over that has started.
type Takeover struct {
	state.State

	// Progress gets a line for each step.
	Progress func(text string)

	client  kubectl.Client
	version string // of the ConfigMap
	entries map[string]string
}

type fields = map[string]any

// item has the fields that all objects have.
type item struct {
	Kind     string
	Metadata metadata
}

type metadata struct {
	Name              string            `json:"name"`
	Namespace         string            `json:"namespace,omitempty"`
	UID               string            `json:"uid,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	DeletionTimestamp string            `json:"deletionTimestamp,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
	Finalizers        []string          `json:"finalizers,omitempty"`
	OwnerReferences   []fields          `json:"ownerReferences,omitempty"`
}

type configMap struct {
	APIVersion string            `json:"apiVersion"`
	Kind       string            `json:"kind"`
	Metadata   metadata          `json:"metadata"`
	Data       map[string]string `json:"data"`
}

func newConfigMap(name, label string, data map[string]string) configMap {
	return configMap{"v1", "ConfigMap", metadata{Name: name, Labels: map[string]string{state.Label: label}}, data}
}

const (
	stateTarget  = "configmap/" + state.Name
	stateLabel   = "state"
	pollInterval = 2 * time.Second
	// settleTimeout limits the wait for a change that Kubernetes applies within seconds.
	settleTimeout = 2 * time.Minute
)

// Find returns the take-over in the client's namespace, or the only one if that is "". It returns fault.NotFound if none has started.
func Find(ctx context.Context, client kubectl.Client) (*Takeover, error) {
	found, err := list[configMap](ctx, client, "configmaps", "--all-namespaces", "--selector="+state.Label+"="+stateLabel)
	if err != nil {
		return nil, fmt.Errorf("search for a take-over: %w", err)
	}
	found = slices.DeleteFunc(found, func(m configMap) bool {
		return m.Metadata.Name != state.Name || client.Namespace != "" && m.Metadata.Namespace != client.Namespace
	})
	switch len(found) {
	case 0:
		return nil, fault.New(fault.NotFound, "no take-over has started: see `kubectl holdfast takeover check`")
	case 1:
		client.Namespace = found[0].Metadata.Namespace
		t := &Takeover{client: client, Progress: func(string) {}}
		return t, t.parse(found[0])
	}
	return nil, fault.New(fault.Invalid, "several namespaces have a ConfigMap %s: choose one with -n", state.Name)
}

// Create records the plan of a check. Nothing else changes before Start.
func Create(ctx context.Context, client kubectl.Client, plan state.Plan) error {
	text, err := json.Marshal(plan)
	if err != nil {
		return err
	}
	data := map[string]string{state.KeyPlan: string(text), state.KeyRequest: string(state.Start)}
	if _, err := client.Run(ctx, newConfigMap(state.Name, stateLabel, data), "create"); err != nil {
		return fmt.Errorf("record the plan: %w", err)
	}
	return nil
}

// Namespace returns the namespace of the cluster.
func (t *Takeover) Namespace() string { return t.client.Namespace }

func (t *Takeover) parse(m configMap) (err error) {
	t.version, t.entries = m.Metadata.ResourceVersion, m.Data
	t.State, err = state.Parse(m.Data)
	return err
}

func (t *Takeover) reload(ctx context.Context) error {
	var m configMap
	if err := t.client.Get(ctx, &m, stateTarget); err != nil {
		return err
	}
	if m.Data == nil {
		return fault.New(fault.NotFound, "the ConfigMap %s has been deleted", state.Name)
	}
	return t.parse(m)
}

// request changes the request if allowed returns nil for the latest state.
func (t *Takeover) request(ctx context.Context, request state.Request, allowed func() error) error {
	for {
		if err := t.reload(ctx); err != nil {
			return err
		}
		if err := allowed(); err != nil || t.Request == request {
			return err
		}
		read := t.version
		err := t.client.Patch(ctx, stateTarget, fields{
			"metadata": fields{"resourceVersion": read}, "data": fields{state.KeyRequest: request, state.KeyStatus: nil},
		})
		if failed := t.reload(ctx); err == nil || failed != nil || t.version == read { // otherwise the operator has just written a status
			return cmp.Or(err, failed)
		}
	}
}

// follow reports the operator's progress until it has carried out the current request. The API server may be unavailable for a while.
func (t *Takeover) follow(ctx context.Context) error {
	request, last := t.Request, ""
	return wait.Until(ctx, pollInterval, func() (bool, error) {
		err := t.reload(ctx)
		text := fmt.Sprintf("%d/%d with Holdfast: %s", t.Status.Swapped, len(t.Plan.Daemons), t.Status.Message)
		switch {
		case errors.Is(err, fault.NotFound), errors.Is(err, fault.Precondition):
			return false, err
		case err != nil:
			text = "the progress is unknown: " + err.Error()
		case t.Request != request:
			return false, fault.New(fault.Aborted, "another command has requested %s", t.Request)
		case t.Status.Reached:
			return true, nil
		case t.Status.Message == "":
			text = "waiting for Holdfast's operator"
		}
		if text != last && ctx.Err() == nil {
			t.Progress(text)
		}
		last = text
		return false, nil
	})
}

type step struct {
	what string
	run  func(context.Context) error
}

func (t *Takeover) run(ctx context.Context, steps ...step) error {
	for _, s := range steps {
		t.Progress(s.what)
		if err := s.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
	}
	return nil
}

// await polls for a limited time, and then returns the last error.
func await(ctx context.Context, attempt func() error) (last error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	err := wait.Until(ctx, time.Second, func() (bool, error) {
		last = attempt()
		return last == nil, nil
	})
	if err != nil {
		return cmp.Or(last, err)
	}
	return nil
}

func list[T any](ctx context.Context, client kubectl.Client, args ...string) ([]T, error) {
	var found struct{ Items []T }
	err := client.Get(ctx, &found, args...)
	return found.Items, err
}

// definitions returns the names of the custom resources that end with a suffix.
func (t *Takeover) definitions(ctx context.Context, suffix string) (names []string, err error) {
	out, err := t.client.Run(ctx, nil, "get", "customresourcedefinitions", "--output=name")
	for target := range strings.FieldsSeq(string(out)) {
		if strings.HasSuffix(target, suffix) { // the target is RESOURCE/NAME
			names = append(names, path.Base(target))
		}
	}
	return names, err
}

// listCustom is list for resources that may not be defined.
func listCustom[T any](ctx context.Context, t *Takeover, suffix string, args ...string) ([]T, error) {
	names, err := t.definitions(ctx, suffix)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	return list[T](ctx, t.client, append([]string{strings.Join(names, ",")}, args...)...)
}

func (t *Takeover) in(namespace string) kubectl.Client {
	return kubectl.Client{Namespace: namespace, Runner: t.client.Runner}
}

// planned returns the plan's objects of some kinds.
func (t *Takeover) planned(kinds ...string) []fields {
	return slices.DeleteFunc(slices.Clone(t.Plan.Objects), func(o fields) bool { return !slices.Contains(kinds, fmt.Sprint(o["kind"])) })
}

func (t *Takeover) createAll(ctx context.Context, kinds ...string) error {
	for _, o := range t.planned(kinds...) {
		if err := t.client.Create(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

// removeFinalizers removes those with one of the suffixes, or all of them, from an object that may not exist. It reads only the metadata,
// and tries again if a controller has changed the object meanwhile.
func removeFinalizers(ctx context.Context, client kubectl.Client, target string, suffixes ...string) error {
	return await(ctx, func() error {
		out, err := client.Run(ctx, nil, "get", target, "--ignore-not-found",
			"--output=jsonpath={.metadata.resourceVersion} {.metadata.finalizers[*]}")
		version, names, _ := strings.Cut(string(out), " ")
		had := strings.Fields(names)
		left := slices.DeleteFunc(slices.Clone(had), func(name string) bool {
			return len(suffixes) == 0 || slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
		})
		if err != nil || len(left) == len(had) {
			return err
		}
		return client.Patch(ctx, target, fields{"metadata": fields{"resourceVersion": version, "finalizers": left}})
	})
}
