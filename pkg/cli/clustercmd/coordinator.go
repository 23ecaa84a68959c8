package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// CoordinatorCommand returns `holdfast coordinator`.
func CoordinatorCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "coordinator", Short: "Manage the coordinators, which store and schedule plans",
		Long: "A cluster has one, three or five coordinators (`holdfastd coordinator`). Together they store its plans, its policies and the " +
			"list of its nodes. One of them is the leader.",
	}
	connect.AddCoordinatorFlags(cmd)
	cmd.AddCommand(
		coordinatorInitCommand(),
		coordinatorCertificateCommand(),
		coordinatorTokenCommand(),
		coordinatorStatusCommand(),
		coordinatorTransferCommand(),
		coordinatorAddCommand(),
		coordinatorRemoveCommand(),
		coordinatorBackupCommand(),
		coordinatorRestoreCommand(),
		plancmd.CoordinatorRebalanceCommand(),
		plancmd.CoordinatorThrottleCommand(),
	)
	return cmd
}

// memberView is a coordinator's own status.
type memberView struct {
	Name        string     `json:"name"`
	Address     string     `json:"address"`
	Role        string     `json:"role"` // leader, follower, down
	Term        uint64     `json:"term,omitempty"`
	Index       uint64     `json:"commit_index,omitempty"`
	LastContact *time.Time `json:"last_contact,omitempty"`
	Expires     *time.Time `json:"certificate_expires,omitempty"`
	Held        uint32     `json:"plans_held"`
	Error       string     `json:"error,omitempty"`
}

// checkView is a failed health check.
type checkView struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

// coordinatorsView is the status of all coordinators.
type coordinatorsView struct {
	Leader  string       `json:"leader,omitempty"`
	Members []memberView `json:"members"`
	// Balancer is the state of the Ceph manager's balancer: on, off, or "" if unknown.
	Balancer string `json:"manager_balancer,omitempty"`
	// Checks lists the problems, with the codes that `holdfast explain` accepts.
	Checks []checkView `json:"checks"`
	// Spare counts how many more members may fail. It is negative if there is no quorum.
	Spare int `json:"failures_to_survive"`
	// ClusterVersion is the leader's view, if there is a leader.
	ClusterVersion clusterversion.State `json:"cluster_version"`
}

func coordinatorStatusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show the leader, which coordinators respond, and how many more failures can be tolerated", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := connect.Coordinators(cmd)
			if err != nil {
				return err
			}
			defer client.Close()
			v, err := queryMembers(cmd.Context(), client)
			if err != nil {
				return err
			}
			if v.Balancer != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "the Ceph manager's balancer is %s; data is rebalanced by the coordinators\n", v.Balancer)
			}
			for _, check := range v.Checks {
				fmt.Fprintf(cmd.ErrOrStderr(), "%s %s; see holdfast explain %s\n", check.Code, check.Message, shell.Quote(check.Code))
			}
			return console.Emit(cmd, v, v.table(), nil)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

// memberStatusTimeout is the timeout for a member's status.
const memberStatusTimeout = 3 * time.Second

func statusOf(ctx context.Context, client *coordinatorapi.Client, address string) (*coordinatorv1.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, memberStatusTimeout)
	defer cancel()
	api, err := client.At(address)
	if err != nil {
		return nil, err
	}
	s, err := api.GetStatus(ctx, &coordinatorv1.GetStatusRequest{})
	return s, fault.FromStatus(err)
}

// queryMembers gets the member list from the first coordinator that responds, and queries each member.
func queryMembers(ctx context.Context, client *coordinatorapi.Client) (*coordinatorsView, error) {
	var errs []error
	for _, address := range client.Addresses(ctx) {
		first, err := statusOf(ctx, client, address)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", address, err))
			continue
		}
		v := &coordinatorsView{Leader: first.GetLeader().GetName(), Balancer: first.GetBalancer()}
		v.ClusterVersion = coordinatorapi.VersionIn(first)
		up := 0
		for _, m := range first.GetMembers() {
			view, s := queryMember(ctx, client, m)
			if view.Error == "" {
				up++
			}
			if view.Role == "leader" {
				v.ClusterVersion = coordinatorapi.VersionIn(s)
			}
			v.Members = append(v.Members, view)
		}
		v.Spare = up - (len(v.Members)/2 + 1)
		v.collectProblems(first)
		return v, nil
	}
	return nil, fault.New(fault.Unavailable, "no coordinator responds: %w", errors.Join(errs...))
}

// collectProblems lists the problems that the first member reports, and the members that do not respond.
func (v *coordinatorsView) collectProblems(first *coordinatorv1.Status) {
	v.Checks = []checkView{}
	for _, c := range first.GetChecks() {
		v.Checks = append(v.Checks, checkView{c.GetCode(), c.GetMessage()})
	}
	if len(v.ClusterVersion.Behind) > 0 {
		v.Checks = append(v.Checks, checkView{string(codes.VersionsMixed), v.ClusterVersion.String()})
	}
	for _, m := range v.Members {
		if m.Error != "" {
			v.Checks = append(v.Checks, checkView{string(codes.CoordinatorDown), m.Name + " does not respond"})
		}
	}
}

func queryMember(ctx context.Context, client *coordinatorapi.Client, m *coordinatorv1.Member) (memberView, *coordinatorv1.Status) {
	v := memberView{Name: m.GetName(), Address: m.GetAddress(), Role: "down"}
	s, err := statusOf(ctx, client, m.GetAddress())
	if err != nil {
		v.Error = err.Error()
		return v, nil
	}
	v.Role, v.Term, v.Index, v.Held = "follower", s.GetTerm(), s.GetCommitIndex(), s.GetPlansHeld()
	if s.GetLeader().GetName() == m.GetName() {
		v.Role = "leader"
	}
	expires := s.GetCertificateExpires().AsTime()
	v.Expires = &expires
	if s.GetLastContact() != nil {
		last := s.GetLastContact().AsTime()
		v.LastContact = &last
	}
	return v, s
}

func (v *coordinatorsView) table() *console.Table {
	t := &console.Table{Header: []string{"NAME", "ROLE", "ADDRESS", "TERM", "INDEX", "PLANS", "CERTIFICATE UNTIL", "WHY"}}
	for _, m := range v.Members {
		until := ""
		if m.Expires != nil {
			until = m.Expires.Format(time.DateOnly)
		}
		t.Rows = append(t.Rows, []string{
			m.Name, m.Role, m.Address, strconv.FormatUint(m.Term, 10), strconv.FormatUint(m.Index, 10), strconv.Itoa(int(m.Held)), until, m.Error,
		})
	}
	return t
}

func coordinatorTransferCommand() *cobra.Command {
	return &cobra.Command{
		Use: "transfer [NAME]", Short: "Transfer leadership to another coordinator",
		Long: "Use this command before you stop the leader's machine. Without NAME, the leader picks the coordinator that has " +
			"the newest data.",
		Example: "  holdfast coordinator transfer c2",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			to := strings.Join(args, "")
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				_, err := coordinatorapi.Call(ctx, c,
					func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
						return api.Transfer(ctx, &coordinatorv1.TransferRequest{To: to}, o...)
					})
				return err
			})
		},
	}
}

func coordinatorAddCommand() *cobra.Command {
	return &cobra.Command{
		Use: "add NAME HOST:PORT", Short: "Add a running coordinator to the cluster, or change a coordinator's address",
		Example: "  holdfast coordinator add c4 10.0.0.4:7480",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				_, err := coordinatorapi.Call(ctx, c,
					func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
						return api.AddMember(ctx, &coordinatorv1.AddMemberRequest{Member: &coordinatorv1.Member{Name: args[0], Address: args[1]}}, o...)
					})
				return err
			})
		},
	}
}

func coordinatorBackupCommand() *cobra.Command {
	return &cobra.Command{
		Use: "backup FILE", Short: "Back up the coordinators' plans, policies, nodes and history to a file",
		Example: "  holdfast coordinator backup coordinators.backup",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				data, err := coordinatorapi.Once(ctx, c, downloadState)
				if err != nil {
					return err
				}
				return writeNew(args[0], data)
			})
		},
	}
}

// writeNew creates a file that must not exist yet, and removes it on error.
func writeNew(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(fmt.Errorf("write backup: %w", err), os.Remove(path))
	}
	return nil
}

func downloadState(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) ([]byte, error) {
	stream, err := api.Backup(ctx, &coordinatorv1.BackupRequest{}, o...)
	if err != nil {
		return nil, err
	}
	var data []byte
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return data, nil
		}
		if err != nil {
			return nil, err
		}
		data = append(data, part.GetData()...)
	}
}

func coordinatorRestoreCommand() *cobra.Command {
	var consent console.DestroyConsent
	var dryRun bool
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Restore the coordinators' plans, policies, nodes and history from a backup",
		Example: "  holdfast coordinator restore coordinators.backup --dry-run",
		Args:    cobra.ExactArgs(1),
		Long: "The coordinators lose everything that was proposed, approved and done since the backup. Disks and pools stay as they are. " +
			"Plans that were running when the backup was taken are paused until a user resumes or abandons them.",
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := userfile.Read(args[0], coordinatorapi.MaxBackupSize)
			if err != nil {
				return fmt.Errorf("read backup: %w", err)
			}
			all := console.DestroyTarget{
				What: "the coordinators' current plans, policies, nodes and history", PromptText: "restore",
				Token: console.TokenOf([]string{string(data)}),
			}
			if dryRun {
				all.PrintNextStep(cmd)
				return nil
			}
			if err := consent.Confirm(cmd, all); err != nil {
				return err
			}
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				_, err := coordinatorapi.Once(ctx, c,
					func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
						return restore(ctx, api, data, o...)
					})
				return err
			})
		},
	}
	consent.AddFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be done, and print the confirmation token")
	return cmd
}

// backupChunkSize is the size of one message of a backup.
const backupChunkSize = 1 << 20

func restore(
	ctx context.Context, api coordinatorv1.CoordinatorClient, data []byte, o ...coordinatorapi.CallOption,
) (*coordinatorv1.Status, error) {
	stream, err := api.Restore(ctx, o...)
	if err != nil {
		return nil, err
	}
	for rest := data; len(rest) > 0; rest = rest[min(backupChunkSize, len(rest)):] {
		if err := stream.Send(&coordinatorv1.Chunk{Data: rest[:min(backupChunkSize, len(rest))]}); err != nil {
			break // CloseAndRecv returns the reason
		}
	}
	return stream.CloseAndRecv()
}
