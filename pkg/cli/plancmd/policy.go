package plancmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stacksteps"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// policyFile is the format of a policy file. A pool's policy inherits unset fields from its device class, then from the cluster, then from
// the defaults.
type policyFile struct {
	Cluster *policySpec            `json:"cluster,omitempty"`
	Classes map[string]*policySpec `json:"classes,omitempty"`
	Pools   map[string]*policySpec `json:"pools,omitempty"`
}

// policySpec is one policy. Sizes may be written as 50GB.
type policySpec struct {
	Profile   placement.Profile `json:"profile,omitempty"`
	Bytes     size              `json:"bytes,omitempty"`
	Objects   int64             `json:"objects,omitempty"`
	Failures  int               `json:"failures,omitempty"`
	Size      int               `json:"size,omitempty"`
	Data      int               `json:"data_chunks,omitempty"`
	Coding    int               `json:"coding_chunks,omitempty"`
	Domain    string            `json:"failure_domain,omitempty"`
	Class     string            `json:"device_class,omitempty"`
	PGBytes   size              `json:"pg_bytes,omitempty"`
	PGsPerOSD int               `json:"pgs_per_osd,omitempty"`
	OSDMemory size              `json:"osd_memory,omitempty"`
	// Degraded is the percentage of all copies that may be missing while plans continue.
	Degraded float64 `json:"max_degraded_percent,omitempty"`
	// Approves lists the kinds of steps that run without manual approval. Only the cluster's policy may set it.
	Approves []string `json:"approves,omitempty"`
}

// size holds a number of bytes that can also be written as text, such as "50GB".
type size storage.Bytes

// UnmarshalJSON reads 50000000000, "50GB" or "40GiB".
func (s *size) UnmarshalJSON(data []byte) error {
	n, err := storage.ParseBytes(strings.Trim(string(data), `"`))
	*s = size(n)
	return err
}

// The prefixes of policy names.
const (
	clusterPolicy = "cluster"
	classPolicy   = "class "
	poolPolicy    = "pool "
)

// placement returns the part of a policy that describes pools.
func (p *policySpec) placement() placement.Policy {
	return placement.Policy{
		Profile: p.Profile, Bytes: storage.Bytes(p.Bytes), Objects: p.Objects, Failures: p.Failures, Size: p.Size, DataChunks: p.Data,
		CodingChunks: p.Coding,
		Domain:       p.Domain, Class: p.Class, PGBytes: storage.Bytes(p.PGBytes), PGsPerOSD: p.PGsPerOSD, OSDMemory: storage.Bytes(p.OSDMemory),
	}
}

func (p *policySpec) check(name string) error {
	switch {
	case p.Degraded < 0 || p.Degraded > 100:
		return fault.New(fault.Invalid, "max_degraded_percent must be from 0 to 100, not %g", p.Degraded)
	case name != clusterPolicy && p.Degraded != 0:
		return fault.New(fault.Invalid, "max_degraded_percent is only valid in the cluster section")
	case name != clusterPolicy && len(p.Approves) > 0:
		return fault.New(fault.Invalid, "the field approves is only valid in the cluster section, because it applies to all plans")
	}
	if err := p.placement().Check(); err != nil {
		return err
	}
	known := stepKinds()
	for _, kind := range p.Approves {
		if !slices.Contains(known, plan.Kind(kind)) {
			return fault.New(fault.Invalid, `unknown kind of step %q in the field "approves": expected one of %v`, kind, known)
		}
	}
	return nil
}

// stepKinds returns all kinds of plan steps.
func stepKinds() []plan.Kind {
	all := executor.Registry{}
	for _, each := range []executor.Registry{
		rebalance.Steps(nil, nil), pools.Steps(nil), osd.Registry(nil), osd.VolumeRegistry(nil), (&stacksteps.Machine{}).Registry(),
	} {
		maps.Copy(all, each)
	}
	return slices.Sorted(maps.Keys(all))
}

// PolicyCommand returns `holdfast policy`.
func PolicyCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "policy", Short: "Set and show the policies for the cluster, its device classes and its pools"}
	connect.AddCoordinatorFlags(cmd)
	cmd.AddCommand(policyApply(), policyShow())
	return cmd
}

func policyApply() *cobra.Command {
	cmd := &cobra.Command{
		Use: "apply FILE", Short: "Apply the policies in a YAML file, and leave other policies unchanged",
		Example: "  holdfast policy apply policies.yaml --dry-run",
		Args:    cobra.ExactArgs(1),
		Long: "FILE can be \"-\" for the standard input.\n\n  cluster:\n    failures: 1\n    failure_domain: host\n" +
			"    max_degraded_percent: 1                # pause plans while more copies are missing\n" +
			"    approves: [upmap-wave, crush-change]   # steps that are approved automatically\n  classes:\n" +
			"    ssd: {pgs_per_osd: 150}\n  pools:\n" +
			"    vms: {bytes: 2TB, device_class: ssd, failures: 2}\n\n" +
			"If a pool's policy omits a value, the value comes from the policy of its device class, then the policy of the cluster, " +
			"then the default. A policy applies to new pools. For an existing pool, `holdfast pool set` applies it.",
		RunE: runPolicyApply,
	}
	cmd.Flags().Bool("dry-run", false, "only show what would change")
	cmd.Flags().StringSlice("crush-type", nil, "also accept this bucket `TYPE` as failure_domain, if you have added it to the CRUSH map")
	console.AddOutputFlag(cmd)
	return cmd
}

// policyChange is the effect of `policy apply` on one policy.
type policyChange struct {
	Name string `json:"name"`
	Does string `json:"does"` // "create", "change" or "keep"
}

func runPolicyApply(cmd *cobra.Command, args []string) error {
	data, err := console.ReadText(cmd, args[0], userfile.TextLimit)
	if err != nil {
		return err
	}
	own, _ := cmd.Flags().GetStringSlice("crush-type")
	wanted, err := readPolicies(data, own...)
	if err != nil {
		if args[0] == "-" {
			return fmt.Errorf("standard input: %w", err)
		}
		return fmt.Errorf("%s: %w", args[0], err)
	}
	dry, _ := cmd.Flags().GetBool("dry-run")
	return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		now, err := c.Policies(ctx)
		if err != nil {
			return err
		}
		changes := []policyChange{}
		table := &console.Table{Header: []string{"POLICY", "DOES"}}
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			m, err := policyMessage(name, wanted[name])
			if err != nil {
				return err
			}
			change := policyChange{name, "create"}
			if was, ok := now[name]; ok {
				change.Does = "change"
				if bytes.Equal(was.GetSpec(), m.GetSpec()) && slices.Equal(was.GetApproves(), m.GetApproves()) {
					change.Does = "keep"
				}
			}
			if change.Does != "keep" && !dry {
				if _, err := coordinatorapi.Call(ctx, c,
					func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Policy, error) {
						return api.SetPolicy(ctx, &v1.SetPolicyRequest{Policy: m}, o...)
					}); err != nil {
					return err
				}
			}
			changes, table.Rows = append(changes, change), append(table.Rows, []string{change.Name, change.Does})
		}
		return console.Emit(cmd, changes, table, nil)
	})
}

// policyMessage converts a policy to the API's form, in which Approves is a separate field.
func policyMessage(name string, p *policySpec) (*v1.Policy, error) {
	spec := *p
	spec.Approves = nil
	data, err := json.Marshal(spec)
	if err != nil {
		return nil, fmt.Errorf("encode policy %s: %w", name, err)
	}
	return &v1.Policy{Name: name, Spec: data, Approves: p.Approves}, nil
}

func policyShow() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show", Short: "Show the policies, in the format of \"policy apply\"", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				all, err := c.Policies(ctx)
				if err != nil {
					return err
				}
				f := policyFileOf(cmd.ErrOrStderr(), all)
				text, err := yaml.Marshal(f)
				if err != nil {
					return fmt.Errorf("encode policies: %w", err)
				}
				return console.Emit(cmd, f, nil, func(out io.Writer) { fmt.Fprint(out, string(text)) })
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

// policyFileOf converts stored policies to a policy file. Policies in an unknown format are omitted with a warning.
func policyFileOf(warn io.Writer, all map[string]*v1.Policy) *policyFile {
	f := &policyFile{Classes: map[string]*policySpec{}, Pools: map[string]*policySpec{}}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p := &policySpec{}
		if spec := all[name].GetSpec(); len(spec) > 0 && json.Unmarshal(spec, p) != nil {
			fmt.Fprintf(warn, "policy %s has an unknown format: %s\n", name, spec)
			continue
		}
		p.Approves = all[name].GetApproves()
		class, isClass := strings.CutPrefix(name, classPolicy)
		pool, isPool := strings.CutPrefix(name, poolPolicy)
		switch {
		case name == clusterPolicy:
			f.Cluster = p
		case isClass:
			f.Classes[class] = p
		case isPool:
			f.Pools[pool] = p
		default:
			fmt.Fprintf(warn, "policy %s does not apply to the cluster, a device class or a pool\n", name)
		}
	}
	return f
}
