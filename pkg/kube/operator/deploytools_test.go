package operator

import (
	"os"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	kstatus "sigs.k8s.io/cli-utils/pkg/kstatus/status"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"
)

// The pairs of what kstatus and Argo CD's health check report for an object.
const (
	toolsDone   = "Current Healthy"
	toolsWait   = "InProgress Progressing"
	toolsFail   = "Failed Degraded"
	toolsOutage = "InProgress Degraded"
)

// expectTools reads an object, and checks the verdicts of kstatus and of the manual's health check for Argo CD, and both messages.
func expectTools(t *testing.T, c client.Client, object client.Object, want, message string) {
	t.Helper()
	noError(t, c.Get(t.Context(), client.ObjectKeyFromObject(object), object))
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
	noError(t, err)
	if _, has, _ := unstructured.NestedInt64(fields, "status", "observedGeneration"); !has { // the fake API server applies no defaults
		noError(t, unstructured.SetNestedField(fields, int64(-1), "status", "observedGeneration"))
	}
	result, err := kstatus.Compute(&unstructured.Unstructured{Object: fields})
	noError(t, err)
	health, text := argoHealth(t, fields)
	if got := string(result.Status) + " " + health; got != want || !strings.Contains(text, message) ||
		want != toolsDone && !strings.Contains(result.Message, message) {
		t.Fatalf("%s (%q, %q), want %s (%q)", got, result.Message, text, want, message)
	}
}

// argoHealth runs the health check of docs/guides/gitops.md in the interpreter that Argo CD uses, with only the base library.
func argoHealth(t *testing.T, object map[string]any) (status, message string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/gitops.md")
	noError(t, err)
	_, block, _ := strings.Cut(string(page), "```yaml\ndata:\n")
	block, _, _ = strings.Cut(block, "```")
	var data map[string]string
	var checks map[string]map[string]string
	noError(t, yaml.Unmarshal([]byte(block), &data))
	noError(t, yaml.Unmarshal([]byte(data["resource.customizations"]), &checks))
	l := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer l.Close()
	lua.OpenBase(l)
	l.SetGlobal("obj", luaValue(l, object))
	noError(t, l.DoString(checks["holdfast.io/*"]["health.lua"]))
	return l.GetField(l.Get(-1), "status").String(), l.GetField(l.Get(-1), "message").String()
}

func luaValue(l *lua.LState, value any) lua.LValue {
	table := l.NewTable()
	switch v := value.(type) {
	case string:
		return lua.LString(v)
	case int64:
		return lua.LNumber(v)
	case []any:
		for _, item := range v {
			table.Append(luaValue(l, item))
		}
	case map[string]any:
		for key, item := range v {
			table.RawSetString(key, luaValue(l, item))
		}
	default:
		return lua.LNil
	}
	return table
}
