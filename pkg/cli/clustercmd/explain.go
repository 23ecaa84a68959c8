package clustercmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// codeExplanation holds a health code and its explanation.
type codeExplanation struct {
	Code string `json:"code"`
	codes.Text
}

// ExplainCommand returns `holdfast explain`.
func ExplainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explain [CODE]",
		Short: "Explain a health code: what it means and how to fix it",
		Long: "The text is part of this program, so the command works without a cluster. CODE may be written without HF- and in any case. " +
			"The name of a health check of Ceph, such as OSD_DOWN, works too. Without CODE, the command lists all codes.",
		Example: "  holdfast explain\n  holdfast explain pool-nearfull\n  holdfast explain OSD_DOWN",
		Args:    cobra.MaximumNArgs(1),
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			var names []string
			for _, c := range codes.All() {
				names = append(names, string(c))
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: runExplain,
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func runExplain(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		table := &console.Table{Header: []string{"CODE", "MEANING"}}
		list := []codeExplanation{}
		for _, c := range codes.All() {
			text, _ := codes.Explain(c)
			list = append(list, codeExplanation{string(c), text})
			table.Rows = append(table.Rows, []string{string(c), text.Meaning})
		}
		return console.Emit(cmd, list, table, nil)
	}
	code, text, err := findHealthCode(args[0])
	if err != nil {
		return err
	}
	return console.Emit(cmd, codeExplanation{string(code), text}, nil, func(w io.Writer) {
		fmt.Fprintf(w, "%s\n\nMeaning   %s\nImpact    %s\nDiagnose  %s\nFix       %s\nVerify    %s\n",
			code, text.Meaning, text.Impact, text.Diagnose, text.Fix, text.Verify)
		if tool := cephToolIn(text.Diagnose, text.Fix, text.Verify); tool != "" {
			fmt.Fprintf(w, "\n%s\n", cephToolHint(tool))
		}
	})
}

// findHealthCode finds a code by its name, in any case and with or without "HF-", or by the name of a Ceph health check.
func findHealthCode(requested string) (codes.Code, codes.Text, error) {
	check := strings.ReplaceAll(strings.ToUpper(strings.TrimSpace(requested)), "-", "_")
	name := strings.TrimPrefix(strings.ReplaceAll(check, "_", "-"), "HF-")
	code := codes.Code("HF-" + name)
	if _, ok := codes.Explain(code); !ok && codes.IsCeph(check) {
		code = codes.OfCeph(check)
	}
	if text, ok := codes.Explain(code); ok {
		return code, text, nil
	}
	var like []string
	for _, c := range codes.All() {
		if name != "" && strings.Contains(string(c), name) {
			like = append(like, string(c))
		}
	}
	if len(like) > 0 {
		return "", codes.Text{}, fault.New(fault.NotFound, "%q is not a health code; did you mean %s?", requested, strings.Join(like, " or "))
	}
	return "", codes.Text{}, fault.New(fault.NotFound,
		"%q is neither a Holdfast health code nor a Ceph health check: `holdfast explain` lists all codes", requested)
}
