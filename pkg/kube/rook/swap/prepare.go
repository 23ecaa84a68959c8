package swap

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

const goBackAndCheck = "run `kubectl holdfast takeover back`, and check again"

// saved lists the changes in Ceph with the previous state. It is written before the first of them.
type saved struct {
	Image string `json:"image"`
	// Hierarchy is a hash of the CRUSH map's buckets and weights.
	Hierarchy string   `json:"hierarchy"`
	Users     []string `json:"new_users"`
	Modules   []string `json:"disabled_modules"`
	Options   []option `json:"options"`
	// IsAdmitted is set while daemons may be swapped.
	IsAdmitted bool `json:"admitted"`
	// HasWorked is set once all daemons have worked with Holdfast.
	HasWorked bool `json:"has_worked"`
}

type option struct {
	Who    string  `json:"who"`
	Name   string  `json:"name"`
	Value  string  `json:"value"`
	Before *string `json:"before"`
}

// missingModules are the modules of the manager that Holdfast's image lacks.
var missingModules = []string{"dashboard", "rook"}

// prepare returns "" once every monitor's store and every OSD's disk has been found on its node. It restarts no daemon before that.
func (s *step) prepare(ctx context.Context) (waitsFor string, err error) {
	if s.ceph == nil {
		return "", fmt.Errorf("connect to Rook's monitors: %w", s.view.cephErr)
	}
	version, err := s.CephVersion(ctx, s.objects)
	if err != nil {
		return "", err
	}
	users, err := commands.AuthList(ctx, s.ceph)
	if err != nil {
		return "", fmt.Errorf("read Ceph's users: %w", err)
	}
	if s.saved.Image == "" {
		if err := s.save(ctx, users); err != nil {
			return "", err
		}
	}
	if err := s.importIdentity(ctx, version, users); err != nil {
		return "", err
	}
	if err := s.runAgents(ctx); err != nil {
		return "", err
	}
	if waitsFor, err := s.awaitNodes(ctx); err != nil || waitsFor != "" {
		return waitsFor, err
	}
	if err := cmp.Or(s.checkUnchanged(ctx), s.removeHelpers(ctx, checkStore)); err != nil {
		return "", err
	}
	if err := s.configureCeph(ctx); err != nil {
		return "", err
	}
	s.saved.IsAdmitted = true
	return "the nodes have all stores and disks", s.store(ctx, state.KeySaved, s.saved)
}

func (s *step) save(ctx context.Context, users []commands.User) (err error) {
	record := saved{Image: s.objects.Image}
	if record.Hierarchy, err = s.hierarchy(ctx); err != nil {
		return err
	}
	if record.Options, err = s.changedOptions(ctx); err != nil {
		return err
	}
	for _, module := range missingModules {
		if slices.Contains(s.view.snapshot.Status.MgrMap.Modules, module) {
			record.Modules = append(record.Modules, module)
		}
	}
	for _, e := range identity.Entities() {
		if e.Name != config.Monitors && !hasUser(users, e.Name) {
			record.Users = append(record.Users, e.Name)
		}
	}
	for _, d := range s.daemonsOf(config.RGW) {
		name := pods.Gateways{Store: d.ID}.Ref().Entity()
		if hasUser(users, name) {
			return fault.New(fault.Precondition, "Ceph already has the user %s, which Holdfast's gateways need: %s", name, goBackAndCheck)
		}
		record.Users = append(record.Users, name)
	}
	for _, d := range s.Plan.Daemons {
		if err := s.saveOriginal(ctx, d); err != nil {
			return err
		}
	}
	s.saved = record
	return s.store(ctx, state.KeySaved, record)
}

func hasUser(users []commands.User, name string) bool {
	return slices.ContainsFunc(users, func(u commands.User) bool { return u.Name == name })
}

// changedOptions returns spec.cephConfig, because it has the options that Rook's daemons read from a file. It also withdraws Rook's
// permission to delete pools.
func (s *step) changedOptions(ctx context.Context) (changed []option, err error) {
	current, err := commands.ConfigDump(ctx, s.ceph)
	if err != nil {
		return nil, fmt.Errorf("read Ceph's options: %w", err)
	}
	const allowDelete = "mon_allow_pool_delete"
	wanted := []option{{Who: "global", Name: allowDelete, Value: "false"}}
	for _, who := range slices.Sorted(maps.Keys(s.cluster.Spec.CephConfig)) {
		for name, value := range s.cluster.Spec.CephConfig[who] {
			if name != allowDelete {
				wanted = append(wanted, option{Who: who, Name: name, Value: value})
			}
		}
	}
	for _, o := range wanted {
		for _, has := range current {
			if strings.TrimSuffix(has.Section+"/"+has.Mask, "/") == o.Who && has.Name == o.Name {
				o.Before = &has.Value
			}
		}
		if o.Before == nil || *o.Before != o.Value {
			changed = append(changed, o)
		}
	}
	return changed, nil
}

func (s *step) configureCeph(ctx context.Context) error {
	for _, o := range s.saved.Options {
		if err := commands.ConfigSet(ctx, s.ceph, o.Who, o.Name, o.Value); err != nil {
			return fmt.Errorf("set Ceph's option %s for %s: %w", o.Name, o.Who, err)
		}
	}
	return s.setModules(ctx, false)
}

func (s *step) setModules(ctx context.Context, enabled bool) error {
	for _, module := range s.saved.Modules {
		if err := commands.SetMgrModule(ctx, s.ceph, module, enabled); err != nil {
			return fmt.Errorf("change the manager's module %s: %w", module, err)
		}
	}
	return nil
}

// awaitNodes relies on the agents, which record an OSD's node once they have found all of its devices by their labels. They
// cannot identify an encrypted OSD yet.
func (s *step) awaitNodes(ctx context.Context) (waitsFor string, err error) {
	for _, d := range s.daemonsWithStores() {
		pending, err := s.runHelper(ctx, checkStore, d)
		if err != nil {
			return "", err
		}
		waitsFor = cmp.Or(waitsFor, pending)
	}
	found, err := commands.ConfigKeyDump(ctx, s.ceph, osd.HostsPrefix)
	if err != nil || waitsFor != "" {
		return waitsFor, err
	}
	for _, d := range s.daemonsOf(config.OSD) {
		if !hasStore(d) && found[osd.HostsPrefix+d.ID] != d.Node {
			return fmt.Sprintf("waiting for the agent on %s to find the disks of %s; see `kubectl -n %s logs daemonset/%s`%s", d.Node, d.Name(),
				shell.Quote(s.cluster.Namespace), shell.Quote(pods.AgentName(s.objects.Name, d.Node)), s.explain(ctx, "agent")), nil
		}
	}
	return "", nil
}

func (s *step) hierarchy(ctx context.Context) (string, error) {
	tree, err := commands.OSDTree(ctx, s.ceph)
	if err != nil {
		return "", fmt.Errorf("read the CRUSH map: %w", err)
	}
	for i := range tree.Nodes {
		tree.Nodes[i].Status = ""
	}
	return plan.Hash(tree.Nodes)
}

// checkUnchanged stops the take-over if data would move, or if Rook has added a daemon since the check.
func (s *step) checkUnchanged(ctx context.Context) error {
	now, err := s.hierarchy(ctx)
	switch {
	case err != nil:
		return err
	case now != s.saved.Hierarchy:
		return fault.New(fault.Precondition, "the CRUSH map has changed since the take-over began: undo that, or %s", goBackAndCheck)
	case len(s.view.snapshot.OSDMap.OSDs) != len(s.daemonsOf(config.OSD)), len(s.view.snapshot.Status.Quorum) != len(s.daemonsOf(config.Mon)):
		return fault.New(fault.Precondition, "Ceph has other monitors or OSDs than at the check: %s", goBackAndCheck)
	}
	return nil
}
