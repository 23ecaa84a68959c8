package alerts

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// Groups is the content of a rule file of Prometheus, and the spec of a PrometheusRule object.
type Groups struct {
	Groups []Group `json:"groups"`
}

// Group is a group of rules.
type Group struct {
	Name  string `json:"name"`
	Rules []Rule `json:"rules"`
}

// Rule is one alerting rule.
type Rule struct {
	Alert       string            `json:"alert"`
	Expr        string            `json:"expr"`
	For         string            `json:"for"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
}

// Rules returns all alerts in Prometheus's rule format. Their annotations are Prometheus templates.
func Rules() Groups {
	group := Group{Name: "holdfast"}
	for _, a := range All() {
		group.Rules = append(group.Rules, Rule{
			Alert: a.Name, Expr: a.Query(), For: a.For, Labels: map[string]string{"severity": a.Severity},
			Annotations: map[string]string{
				"summary":     a.textTemplate(func(c codes.Code) string { return text(c).Meaning }),
				"impact":      a.textTemplate(func(c codes.Code) string { return text(c).Impact }),
				"fix":         a.textTemplate(func(c codes.Code) string { return text(c).Fix }),
				"runbook_url": a.textTemplate(Runbook),
			},
		})
	}
	return Groups{[]Group{group}}
}

func text(c codes.Code) codes.Text {
	t, _ := codes.Explain(c)
	return t
}

// textTemplate returns a template that selects the text for the alert's code.
func (a Alert) textTemplate(of func(codes.Code) string) string {
	if !slices.ContainsFunc(a.Codes, func(c codes.Code) bool { return of(c) != of(a.Codes[0]) }) {
		return of(a.Codes[0])
	}
	var b strings.Builder
	for i, c := range a.Codes {
		b.WriteString(map[bool]string{true: "{{ if", false: "{{ else if"}[i == 0])
		b.WriteString(` eq $labels.code "` + string(c) + `" }}` + of(c))
	}
	return b.String() + "{{ end }}"
}

// manual is the URL of the manual.
const manual = "https://github.com/holdfast-storage/holdfast/blob/main/docs/"

// Runbook returns the URL of the instructions for a code: a section of the runbooks, or the code's own text.
func Runbook(c codes.Code) string {
	var section string
	switch c {
	case codes.OSDDown, codes.OSDDiskDead, codes.DiskFailing, codes.DiskGone, codes.ArrayDegraded:
		section = "a-disk-dies"
	case codes.PoolNearFull, codes.PoolFull, codes.HostNearFull, codes.HostFull:
		section = "the-cluster-is-full"
	case codes.CoordinatorNoLeader, codes.MonUnreachable:
		section = "the-quorum-is-lost"
	case codes.CertificateExpires:
		section = "a-certificate-expires"
	case codes.PlanStopped, codes.PlanWaits:
		section = "a-plan-is-stuck"
	default:
		return manual + "health-codes.md#" + strings.ToLower(string(c))
	}
	return manual + "runbooks.md#" + section
}
