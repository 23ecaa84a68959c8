package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

const rookSamples = "../kube/rook/convert/testdata/"

func runConvertWith(input string, args ...string) (out, report string, code int) {
	var stdout, stderr bytes.Buffer
	cmd := New(Streams{In: strings.NewReader(input), Out: &stdout, Err: &stderr}, "test")
	cmd.SetArgs(append([]string{"convert"}, args...))
	code = console.CodeOf(cmd.Execute())
	return stdout.String(), stderr.String(), code
}

func TestConvertPrintsOnlyManifestsToStandardOutput(t *testing.T) {
	const sample = rookSamples + "3-manifests-storage-nodes"
	want, err := os.ReadFile(sample + ".manifests.yaml")
	if err != nil {
		t.Fatal(err)
	}
	out, report, code := runConvertWith("{apiVersion: v1, kind: Namespace}", "-f", sample+".yaml", "-f", "-")
	if code != 0 || out != string(want) || !strings.Contains(report, ".yaml:7: dropped: spec.dataDirHostPath: ") ||
		!strings.Contains(report, "stdin:1: skipped: Namespace") {
		t.Errorf("exit %d\n%s\n%s", code, out, report)
	}
}

func TestConvertPrintsNoManifestsAfterARefusal(t *testing.T) {
	const sample = rookSamples + "6-what-cannot-be-converted.yaml"
	if out, report, code := runConvertWith("", "-f", sample); code != 1 || out != "" || strings.Count(report, ": refused: ") != 5 {
		t.Errorf("exit %d\n%s\n%s", code, out, report)
	}
	out, report, code := runConvertWith("", "-f", sample, "-o", "json")
	var result map[string]any
	err := json.Unmarshal([]byte(out), &result)
	if err != nil || code != 1 || report != "" || len(result) != 2 || result["converted"] != false {
		t.Errorf("exit %d, %v\n%s\n%s", code, err, out, report)
	}
}
