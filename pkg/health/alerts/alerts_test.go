package alerts

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

func TestEveryCodeRaisesAnAlert(t *testing.T) {
	raised := map[codes.Code]bool{}
	for _, a := range All() {
		for _, c := range a.Codes {
			raised[c] = true
			if !strings.Contains(a.Query(), string(c)) && len(a.Codes) > 1 {
				t.Errorf("the query of %s does not find %s", a.Name, c)
			}
		}
	}
	for _, c := range codes.All() {
		if !raised[c] {
			t.Errorf("%s raises no alert", c)
		}
	}
}

func TestAlertsSayWhatTheirCodeSays(t *testing.T) {
	rules := Rules().Groups[0].Rules
	if len(rules) != len(All()) {
		t.Fatalf("%d rules of %d alerts", len(rules), len(All()))
	}
	for i, r := range rules {
		for _, c := range All()[i].Codes {
			text, _ := codes.Explain(c)
			for name, want := range map[string]string{"summary": text.Meaning, "impact": text.Impact, "fix": text.Fix, "runbook_url": Runbook(c)} {
				if !strings.Contains(r.Annotations[name], want) {
					t.Errorf("%s of %s lacks %q", name, r.Alert, want)
				}
			}
		}
	}
}

func TestTheManualListsTheAlerts(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range All() {
		var names []string
		for _, c := range a.Codes {
			names = append(names, string(c))
		}
		if a.Name == OtherError || a.Name == OtherWarning {
			names = []string{"any other"}
		}
		if row := fmt.Sprintf("| %s | %s | %s | %s |",
			a.Name, a.Severity, a.For, strings.Join(names, ", ")); !strings.Contains(string(page), row) {
			t.Errorf("docs/reference/alerts.md lacks the row\n%s", row)
		}
	}
}

// TestRunbooksAreThoseThatTheirPageNames compares the runbook links with the table at the top of the runbooks page.
func TestRunbooksAreThoseThatTheirPageNames(t *testing.T) {
	data, err := os.ReadFile("../../../docs/runbooks.md")
	if err != nil {
		t.Fatal(err)
	}
	sections := map[codes.Code]string{}
	for _, m := range regexp.MustCompile("(?m)^\\| (`HF-.*`) \\| \\[.*\\]\\(#(.*)\\) \\|$").FindAllStringSubmatch(string(data), -1) {
		for c := range strings.SplitSeq(m[1], ", ") {
			sections[codes.Code(strings.Trim(c, "`"))] = m[2]
		}
	}
	if len(sections) == 0 {
		t.Fatal("the table of the runbooks names no code")
	}
	for _, c := range codes.All() {
		want := manual + "health-codes.md#" + strings.ToLower(string(c))
		if section, ok := sections[c]; ok {
			want = manual + "runbooks.md#" + section
		}
		if got := Runbook(c); got != want {
			t.Errorf("%s: got %s, want %s", c, got, want)
		}
	}
}
