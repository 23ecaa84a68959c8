// Package approval has the tokens with which users approve plans, and the commands that set them.
package approval

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// Tokens returns the approval tokens in a resource's annotations.
func Tokens(annotations map[string]string) []string {
	return strings.FieldsFunc(annotations[v1alpha1.Approve], func(r rune) bool { return r == ',' || r == ' ' })
}

// TokenOf returns the approval token for a value.
func TokenOf(what any) (string, error) {
	hash, err := plan.Hash(what)
	if err != nil {
		return "", err
	}
	return hash[:16], nil
}

// PlanToken returns the token that approves a plan. Another plan for the same disks gets another token.
func PlanToken(p *coordinatorv1.Plan) (string, error) {
	return TokenOf([]string{p.GetId(), p.GetToken()})
}

// Command returns the kubectl command that approves a token.
func Command(cluster *v1alpha1.CephCluster, token string) string {
	return fmt.Sprintf("kubectl -n %s annotate --overwrite cephclusters.holdfast.io %s %s=%s",
		shell.Quote(cluster.Namespace), shell.Quote(cluster.Name), v1alpha1.Approve, shell.Quote(token))
}

// Site names a cluster in messages, and builds the kubectl commands for it.
func Site(name types.NamespacedName) notify.Site {
	return notify.Site{Name: name.String(), Command: func(words ...string) string {
		return "kubectl holdfast " + shell.Join(words...) + " -n " + shell.Quote(name.Namespace)
	}}
}
