package clustercmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

func coordinatorTokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Create join tokens that agents and coordinators use to get their certificates"}
	cmd.AddCommand(coordinatorTokenCreate())
	return cmd
}

// joinRoles are the roles that may join with a token.
var joinRoles = map[string]pki.Role{"agent": pki.Agent, "member": pki.Coordinator}

// tokenView is the JSON output for a token.
type tokenView struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

func coordinatorTokenCreate() *cobra.Command {
	var role, name, file string
	var ttl time.Duration
	cmd := &cobra.Command{
		Use: "create", Short: "Create a join token for one agent or coordinator", Args: cobra.NoArgs,
		Long: "The token is a secret: anyone who has it can join with the name given by --name. It works once, and only until it expires. " +
			"The token contains the addresses and the CA of the coordinators. To create tokens, the coordinators need the key of the CA " +
			"(`holdfastd coordinator --ca`).",
		Example: "  holdfast coordinator token create --role agent --name n7 --ttl 1h --out n7.token\n" +
			"  holdfastd agent --node-id n7 --join n7.token",
		RunE: func(cmd *cobra.Command, _ []string) error {
			who, ok := joinRoles[role]
			if !ok {
				return fault.New(fault.Invalid, "--role must be agent or member, not %s", role)
			}
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				t, err := coordinatorapi.Call(ctx, c,
					func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Token, error) {
						return api.CreateToken(ctx, &v1.CreateTokenRequest{Role: string(who), Name: name, Ttl: durationpb.New(ttl)}, o...)
					})
				if err != nil {
					return err
				}
				v := tokenView{t.GetToken(), t.GetExpires().AsTime()}
				fmt.Fprintf(cmd.ErrOrStderr(), "the join token is for %s/%s; it can be used once and expires at %s\n",
					who, name, v.Expires.Local().Format(time.DateTime))
				if file != "" {
					return pki.WriteSecret(file, []byte(v.Token+"\n"))
				}
				return console.Emit(cmd, v, nil, func(out io.Writer) { fmt.Fprintln(out, v.Token) })
			})
		},
	}
	cmd.Flags().StringVar(&role, "role", "agent", "agent or member")
	cmd.Flags().StringVar(&name, "name", "", "name of the node or the coordinator")
	cmd.Flags().StringVar(&file, "out", "", "write the token to this file, readable only by you, instead of the standard output")
	cmd.Flags().DurationVar(&ttl, "ttl", time.Hour, "how long the token is valid; at most seven days")
	_ = cmd.MarkFlagRequired("name")
	_ = cmd.RegisterFlagCompletionFunc("role", cobra.FixedCompletions([]string{"agent", "member"}, cobra.ShellCompDirectiveNoFileComp))
	console.AddOutputFlag(cmd)
	return cmd
}
