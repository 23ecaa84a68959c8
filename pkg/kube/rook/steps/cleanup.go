package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// RemnantKind tells where a remnant is stored.
type RemnantKind string

// The kinds of remnants.
const (
	Object    RemnantKind = "object"
	CephUser  RemnantKind = "Ceph user"
	S3User    RemnantKind = "S3 user"
	NodeFiles RemnantKind = "files"
)

// Remnant is something that Rook has left behind.
type Remnant struct {
	Kind   RemnantKind `json:"kind"`
	Name   string      `json:"name"`
	Detail string      `json:"detail,omitempty"`
	// UsedBy lists the reasons to refuse the cleanup. It is empty if the remnant stays.
	UsedBy []string `json:"used_by,omitempty"`
	// Stays is the reason why the cleanup does not remove it.
	Stays string `json:"stays,omitempty"`
	// Owner is the tool that would restore it, and that must remove it.
	Owner *Owner `json:"owner,omitempty"`

	stage  stage
	remove func(context.Context) error
}

// stage orders the removals. Each stage needs what the later ones remove.
type stage int

const (
	// ofCephCSI comes first: its resources have finalizers that wait for its operator, and its pods keep connections to Ceph open.
	ofCephCSI stage = iota
	// ofCredentials precedes the Secrets, so that no valid key is left that nobody can look up.
	ofCredentials
	ofOthers
	// ofDefinitions is last, because Helm cannot uninstall a release whose kinds are unknown.
	ofDefinitions
)

// cleanup finds the remnants. It lists only what exists, so an interrupted cleanup needs no journal.
type cleanup struct {
	*Takeover

	keep []string
	pods []pod // of all namespaces
	csi  cephCSI
	// hasStoppedCephCSI is set once connections with ceph-csi's keys can only be those of other clients.
	hasStoppedCephCSI bool
}

// Remnants lists what Cleanup would remove, in its order. keep has the names of remnants that stay.
func (t *Takeover) Remnants(ctx context.Context, keep []string) ([]Remnant, error) {
	if !t.IsFinished() || t.entries[keyResourcesCreated] == "" {
		return nil, fault.New(fault.Precondition, "the take-over is not final: run `kubectl holdfast takeover finish` first")
	}
	r, err := t.findRemains(ctx)
	switch {
	case err != nil:
		return nil, err
	case r.Volumes > 0:
		return nil, fault.New(fault.Precondition, "ceph-csi still serves volumes or snapshots (%d): run `kubectl holdfast takeover volumes`",
			r.Volumes)
	case len(r.Classes) > 0:
		return nil, fault.New(fault.Precondition, "these StorageClasses still need ceph-csi: %s. Repeat `kubectl holdfast takeover finish`",
			strings.Join(r.Classes, ", "))
	}
	found, err := (&cleanup{Takeover: t, keep: keep}).find(ctx)
	for _, name := range keep {
		if err == nil && !slices.ContainsFunc(found, func(r Remnant) bool { return r.Name == name }) {
			err = fault.New(fault.NotFound, "--keep: Rook has left nothing called %q: `kubectl holdfast takeover cleanup --dry-run` has the names",
				name)
		}
	}
	return found, err
}

// CheckUnused returns an error if anything uses one of the remnants.
func CheckUnused(remnants []Remnant) error {
	used := slices.DeleteFunc(slices.Clone(remnants), func(r Remnant) bool { return len(r.UsedBy) == 0 })
	if len(used) == 0 {
		return nil
	}
	const listed = 3
	return fault.New(fault.Precondition, "%s is in use (%s): end that use, or repeat the command with --keep %s", used[0].Name,
		plural.List(used[0].UsedBy, listed), shell.Quote(used[0].Name))
}

// Cleanup removes the remnants that Remnants has listed. It revokes no key while anything still uses one of them.
func (t *Takeover) Cleanup(ctx context.Context, listed []Remnant, keep []string) error {
	if err := CheckUnused(listed); err != nil {
		return err
	}
	if err := t.removePolicies(ctx, policyCephCSI); err != nil {
		return err
	}
	if err := t.removeStages(ctx, listed, ofCephCSI); err != nil {
		return err
	}
	c := &cleanup{Takeover: t, keep: keep}
	if err := c.stopCephCSI(ctx); err != nil {
		return fmt.Errorf("stop the pods of ceph-csi: %w", err)
	}
	t.Progress("checking that nothing uses Rook's credentials")
	err := await(ctx, func() error { // connections take a moment to close
		now, err := c.find(ctx)
		if err != nil {
			return err
		}
		return CheckUnused(now)
	})
	if err != nil {
		return fmt.Errorf("no credential was removed: %w", err)
	}
	return t.removeStages(ctx, listed, ofCredentials, ofOthers, ofDefinitions)
}

func (t *Takeover) removeStages(ctx context.Context, remnants []Remnant, stages ...stage) error {
	var ofNodes error // a node that cannot run a pod must not keep the keys on the others
	for _, r := range remnants {
		if r.Stays != "" || !slices.Contains(stages, r.stage) {
			continue
		}
		err := t.run(ctx, step{"removing " + r.Name, r.remove})
		if err != nil && (r.Kind != NodeFiles || ctx.Err() != nil) {
			return errors.Join(ofNodes, err)
		}
		ofNodes = errors.Join(ofNodes, err)
	}
	return ofNodes
}

func (c *cleanup) find(ctx context.Context) (all []Remnant, err error) {
	if err := c.readWorkloads(ctx); err != nil {
		return nil, err
	}
	for _, find := range []func(context.Context) ([]Remnant, error){
		c.findCephCSI, c.findCredentials, c.findOperators, c.findLeftovers, c.findNodeFiles, c.findDefinitions,
	} {
		found, err := find(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return decideRemnants(all, c.keep), nil
}

func (c *cleanup) readWorkloads(ctx context.Context) (err error) {
	c.pods, err = list[pod](ctx, c.client, "pods", "--all-namespaces", "--field-selector=status.phase!=Failed,status.phase!=Succeeded")
	if err == nil {
		c.csi, err = c.readCephCSI(ctx)
	}
	return err
}

// decideRemnants sorts the remnants, and sets the reasons of those that stay.
func decideRemnants(all []Remnant, keep []string) []Remnant {
	slices.SortStableFunc(all, func(a, b Remnant) int { return int(a.stage - b.stage) })
	var pending *Owner
	for i := range all {
		r := &all[i]
		switch {
		case r.Stays != "":
			r.Owner = nil
		case slices.Contains(keep, r.Name):
			r.Stays, r.Owner = "--keep", nil
		case r.Owner != nil:
			r.Stays = "it belongs to " + r.Owner.String()
			if r.stage != ofDefinitions {
				pending = r.Owner
			}
		case r.stage == ofDefinitions && pending != nil:
			r.Stays = "until " + pending.String() + " is removed"
		}
		if r.Stays != "" {
			r.UsedBy = nil
		}
	}
	return all
}
