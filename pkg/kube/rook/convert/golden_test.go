package convert

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	kubejson "k8s.io/apimachinery/pkg/util/json"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/cephfs"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

var shared = sync.OnceValues(New)

func converter(t testing.TB) *Converter {
	t.Helper()
	c, err := shared()
	must(t, err)
	return c
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// samples returns the inputs in testdata.
func samples(t testing.TB) (files []File) {
	t.Helper()
	paths, err := filepath.Glob("testdata/*.yaml")
	must(t, err)
	for _, path := range paths {
		if strings.Count(path, ".") == 1 {
			data, err := os.ReadFile(path)
			must(t, err)
			files = append(files, File{filepath.Base(path), data})
		}
	}
	if len(files) < 8 {
		t.Fatalf("%d samples", len(files))
	}
	return files
}

func reportOf(result Result) string {
	var text strings.Builder
	for _, note := range result.Report {
		fmt.Fprintln(&text, note)
	}
	return text.String()
}

// checkGolden compares text with a file. An empty text has no file.
func checkGolden(t *testing.T, path, got string) {
	t.Helper()
	if os.Getenv("HOLDFAST_UPDATE_GOLDEN") != "" && got != "" {
		must(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, _ := os.ReadFile(path)
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got); if that is intended, run the test with HOLDFAST_UPDATE_GOLDEN=1:\n%s", path, diff)
	}
}

func TestSamplesGiveTheirGoldenFiles(t *testing.T) {
	for _, f := range samples(t) {
		base := filepath.Join("testdata", strings.TrimSuffix(f.Name, ".yaml"))
		for _, values := range []bool{false, true} {
			result, err := converter(t).Convert([]File{f}, Options{Namespace: deploy.Namespace, Values: values})
			must(t, err)
			text, err := result.YAML()
			must(t, err)
			if result.Converted == strings.Contains(f.Name, "cannot") {
				t.Errorf("%s: converted is %v:\n%s", f.Name, result.Converted, reportOf(result))
			}
			if values {
				checkGolden(t, base+".values.yaml", string(text))
				continue
			}
			checkGolden(t, base+".manifests.yaml", string(text))
			checkGolden(t, base+".report.txt", reportOf(result))
			if advice := regexp.MustCompile(`.*\bdelete\b.*`).FindString(reportOf(result)); advice != "" {
				t.Errorf("the report advises deleting one of Rook's objects: %s", advice)
			}
			checkAccepted(t, result)
		}
	}
}

// apiServer validates one kind with the API server's own code.
type apiServer struct {
	schema *structural.Structural
	values validation.SchemaValidator
	rules  *cel.Validator
}

var apiServers = map[string]apiServer{}

func apiServerOf(t testing.TB, kind string) apiServer {
	t.Helper()
	if s, known := apiServers[kind]; known {
		return s
	}
	text, err := deploy.Schemas.ReadFile("crd/holdfast.io_" + strings.ToLower(kind) + "s.yaml")
	must(t, err)
	var crd apiextensionsv1.CustomResourceDefinition
	must(t, yaml.Unmarshal(text, &crd))
	var props apiextensions.JSONSchemaProps
	written := crd.Spec.Versions[0].Schema.OpenAPIV3Schema
	must(t, apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(written, &props, nil))
	var s apiServer
	s.schema, err = structural.NewStructural(&props)
	must(t, err)
	s.values, _, err = validation.NewSchemaValidator(&props)
	must(t, err)
	s.rules = cel.NewValidator(s.schema, true, celconfig.PerCallLimit)
	apiServers[kind] = s
	return s
}

// checkAccepted checks that the API server accepts the converted resources, and that the drivers accept the StorageClasses.
func checkAccepted(t testing.TB, result Result) {
	t.Helper()
	for _, converted := range result.Objects {
		text, err := json.Marshal(converted)
		must(t, err)
		var object map[string]any
		must(t, kubejson.Unmarshal(text, &object))
		switch kind, _ := object["kind"].(string); {
		case kind == "StorageClass":
			checkClass(t, text)
		case object["apiVersion"] == "holdfast.io/v1alpha1":
			s := apiServerOf(t, kind)
			unknown := pruning.PruneWithOptions(object, s.schema, true, structural.UnknownFieldPathOptions{TrackUnknownFieldPaths: true})
			defaulting.Default(object, s.schema)
			broken, _ := s.rules.Validate(t.Context(), nil, s.schema, object, nil, celconfig.RuntimeCELCostBudget)
			broken = append(broken, listtype.ValidateListSetsAndMaps(nil, s.schema, object)...)
			if errs := append(validation.ValidateCustomResource(nil, object, s.values), broken...); len(errs)+len(unknown) > 0 {
				t.Errorf("the API server refuses %s: %v, unknown fields %v", text, errs, unknown)
			}
		}
	}
}

func checkClass(t testing.TB, text []byte) {
	t.Helper()
	var class exampleClass
	must(t, json.Unmarshal(text, &class))
	maps.DeleteFunc(class.Parameters, func(key, _ string) bool { return strings.HasPrefix(key, "csi.storage.k8s.io/") }) // as the sidecar does
	var err error
	switch storage.Driver(class.Provisioner) {
	case storage.RBD:
		err = new(rbd.Backend).Check(class.Parameters)
	case storage.CephFS:
		err = new(cephfs.Backend).Check(class.Parameters)
	}
	if err != nil {
		t.Errorf("the driver refuses %s: %v", text, err)
	}
}

// FuzzConvert checks that no input crashes the conversion, that a refusal leaves no output, and that the result is deterministic.
func FuzzConvert(f *testing.F) {
	for _, sample := range samples(f) {
		f.Add(sample.Data, false)
		f.Add(sample.Data, true)
	}
	f.Fuzz(func(t *testing.T, data []byte, values bool) { checkInvariants(t, data, values) })
}

func checkInvariants(t *testing.T, data []byte, values bool) Result {
	t.Helper()
	files, options := []File{{"in", data}}, Options{Namespace: "storage", Values: values}
	result, err := converter(t).Convert(files, options)
	if err != nil {
		return result
	}
	text, err := result.YAML()
	if err == nil && (len(text) > 0) != (result.Count(Refused) == 0) {
		t.Errorf("%d refusals and %d bytes of output for\n%s", result.Count(Refused), len(text), data)
	}
	again, _ := converter(t).Convert(files, options)
	if diff := cmp.Diff(result, again); diff != "" {
		t.Errorf("a second run differs for\n%s\n%s", data, diff)
	}
	return result
}

// TestValuesOfTheWrongTypeGiveNoInvalidOutput replaces every seventh value of the samples, one at a time.
func TestValuesOfTheWrongTypeGiveNoInvalidOutput(t *testing.T) {
	replacements := []any{nil, "text", int64(7), true, []any{nil}, []any{"text"}, map[string]any{}, map[string]any{"key": "text"}}
	turn := 0
	for _, f := range samples(t) {
		documents, err := new(report).parse(f.Data, place{}, func(int) int { return 0 })
		must(t, err)
		root := newList(place{}, documents...)
		root.walk(func(n *node) {
			if turn++; turn%7 != 0 {
				return
			}
			was := *n
			*n = node{value: replacements[turn%len(replacements)]}
			text, err := json.Marshal(root.plain())
			must(t, err)
			*n = was
			checkAccepted(t, checkInvariants(t, text, turn%5 == 0))
		})
	}
}
