// Package charts tests the Helm charts and Kustomize with real Helm and a real API server, but without nodes. TestHelm in
// tests/kube/operator runs Ceph from the charts.
package charts

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/helm"
)

const (
	repo          = "../../.."
	operatorChart = repo + "/deploy/charts/holdfast"
	clusterChart  = repo + "/deploy/charts/holdfast-cluster"
)

// objects are Kubernetes objects by KIND/NAME.
type objects map[string]*unstructured.Unstructured

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// runHelm runs Helm with values as its input. It never reads the user's kubeconfig.
func runHelm(t *testing.T, values string, arguments ...string) (string, error) {
	t.Helper()
	result, err := command.System{}.Run(t.Context(), command.Cmd{
		Name: helm.Program(t, repo), Args: arguments, Stdin: strings.NewReader(values), Env: []string{"KUBECONFIG=" + os.DevNull},
	})
	return string(result.Stdout), err
}

func template(t *testing.T, chart, namespace, values string) (string, error) {
	t.Helper()
	return runHelm(t, values, "template", "release", chart, "--namespace", namespace, "--values", "-")
}

func render(t *testing.T, chart, namespace, values string) objects {
	t.Helper()
	return parse(t, must(template(t, chart, namespace, values))(t))
}

func parse(t *testing.T, text string) objects {
	t.Helper()
	all := objects{}
	for decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(text), 4096); ; {
		var o unstructured.Unstructured
		switch err := decoder.Decode(&o.Object); {
		case errors.Is(err, io.EOF):
			return all
		case err != nil:
			t.Fatal(err)
		case o.Object == nil:
			continue
		}
		key := o.GetKind() + "/" + o.GetName()
		if all[key] != nil {
			t.Errorf("there are two of %s", key)
		}
		all[key] = &o
	}
}

// manifests returns files of deploy/ as one text.
func manifests(t *testing.T, names ...string) string {
	t.Helper()
	var texts [][]byte
	for _, name := range names {
		texts = append(texts, must(os.ReadFile(filepath.Join(repo, "deploy", name)))(t))
	}
	return string(bytes.Join(texts, []byte("---\n")))
}
