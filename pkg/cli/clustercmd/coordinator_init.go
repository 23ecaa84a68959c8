package clustercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
)

// The subdirectories that init creates.
const (
	caDir    = "ca"
	adminDir = "admin"
)

func coordinatorInitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "init DIR", Short: "Create the CA and the first certificates of a new set of coordinators", Args: cobra.ExactArgs(1),
		Example: "  holdfast coordinator init /root/holdfast --member c1=10.0.0.1:7480 --member c2=10.0.0.2:7480 --member c3=10.0.0.3:7480",
		RunE:    runCoordinatorInit,
	}
	cmd.Flags().String("cluster", "holdfast", "cluster name to put into the CA certificate")
	cmd.Flags().StringSlice("member", nil, "a coordinator, in the form NAME=HOST:PORT; repeat the flag for 1, 3 or 5 coordinators")
	_ = cmd.MarkFlagRequired("member")
	return cmd
}

func runCoordinatorInit(cmd *cobra.Command, args []string) error {
	dir := args[0]
	cluster, _ := cmd.Flags().GetString("cluster")
	list, _ := cmd.Flags().GetStringSlice("member")
	members, err := readMembers(list)
	if err != nil {
		return err
	}
	switch _, err := os.Stat(filepath.Join(dir, caDir)); {
	case err == nil:
		return fault.New(fault.Exists, "%s already has a CA: a new CA would lock out all processes that trust the old one", dir)
	case !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("check %s for a CA: %w", dir, err)
	}
	ca, err := pki.NewCA(cluster, time.Now())
	if err != nil {
		return err
	}
	if err := pki.WriteCA(filepath.Join(dir, caDir), ca); err != nil {
		return err
	}
	var addresses, pairs []string
	for _, m := range members {
		if err := issueCertificate(ca, pki.Identity{Role: pki.Coordinator, Name: m[0]}, filepath.Join(dir, m[0])); err != nil {
			return err
		}
		addresses, pairs = append(addresses, m[1]), append(pairs, m[0]+"="+m[1])
	}
	if err := issueCertificate(ca, pki.Identity{Role: pki.Admin, Name: "admin"}, filepath.Join(dir, adminDir)); err != nil {
		return err
	}
	if err := pki.WriteSecret(filepath.Join(dir, adminDir, coordinatorapi.EndpointsFile),
		coordinatorapi.EncodeEndpoints(addresses)); err != nil {
		return fmt.Errorf("write addresses: %w", err)
	}
	out := cmd.ErrOrStderr()
	fmt.Fprintf(out, "The key of the CA is in %s. Do not copy it to the coordinators' machines. Copy each coordinator's directory to its "+
		"machine, and start the coordinator there:\n", filepath.Join(dir, caDir))
	for _, m := range members {
		fmt.Fprintf(out, "  holdfastd coordinator --certs %s --address %s --members %s\n",
			shell.Quote(filepath.Join(dir, m[0])), shell.Quote(m[1]), shell.Quote(strings.Join(pairs, ",")))
	}
	fmt.Fprintln(out, "Use --members only for this first start. To add or replace a coordinator later, start it without --members and run "+
		"`holdfast coordinator add NAME HOST:PORT`.")
	fmt.Fprintf(out, "next: holdfast coordinator status --certs %s\n", shell.Quote(filepath.Join(dir, adminDir)))
	return nil
}

// readMembers parses an odd number of NAME=HOST:PORT values.
func readMembers(list []string) ([][2]string, error) {
	var members [][2]string
	for _, text := range list {
		name, address, ok := strings.Cut(text, "=")
		if !ok || name == "" || !strings.Contains(address, ":") {
			return nil, fault.New(fault.Invalid, "--member %q is not NAME=HOST:PORT", text)
		}
		if name == caDir || name == adminDir || slices.ContainsFunc(members, func(m [2]string) bool { return m[0] == name || m[1] == address }) {
			return nil, fault.New(fault.Invalid, "--member %s: the name or the address is already in use", text)
		}
		members = append(members, [2]string{name, address})
	}
	if n := len(members); n != 1 && n != 3 && n != 5 {
		return nil, fault.New(fault.Invalid,
			"specify 1, 3 or 5 members, not %d: a quorum needs a majority, so an even number adds no fault tolerance", n)
	}
	return members, nil
}

// issueCertificate writes a certificate for an identity into a directory.
func issueCertificate(ca pki.Pair, id pki.Identity, dir string) error {
	life := pki.Life
	if id.Role == pki.Viewer {
		life = pki.ViewerLife
	}
	pair, err := ca.Issue(id, time.Now(), life)
	if err != nil {
		return err
	}
	trusted, err := pki.Trust(dir, ca.Cert)
	if err != nil {
		return err
	}
	return pki.Write(dir, trusted, pair)
}

func coordinatorCertificateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "certificate DIR", Short: "Create or renew the certificate of a process or a user",
		Long:    "A running process uses the new certificate without a restart. It is valid for 90 days, and that of a viewer for five years.",
		Args:    cobra.ExactArgs(1),
		Example: "  holdfast coordinator certificate /etc/holdfast/certs --ca /root/holdfast/ca --role agent --name n1",
		RunE: func(cmd *cobra.Command, args []string) error {
			from, _ := cmd.Flags().GetString("ca")
			role, _ := cmd.Flags().GetString("role")
			name, _ := cmd.Flags().GetString("name")
			ca, err := pki.ReadCA(from)
			if err != nil {
				return err
			}
			return issueCertificate(ca, pki.Identity{Role: pki.Role(role), Name: name}, args[0])
		},
	}
	cmd.Flags().String("ca", "", "directory of the CA")
	cmd.Flags().String("role", "",
		"role of the certificate: coordinator, agent, csi, operator, admin or viewer (for programs that read metrics)")
	cmd.Flags().String("name", "", "name of the coordinator, node or user")
	for _, name := range []string{"ca", "role", "name"} {
		_ = cmd.MarkFlagRequired(name)
	}
	_ = cmd.RegisterFlagCompletionFunc("role",
		cobra.FixedCompletions([]string{"coordinator", "agent", "csi", "operator", "admin", "viewer"}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}
