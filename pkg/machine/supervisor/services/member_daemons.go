package services

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// StopUnlisted stops the monitors, coordinators, managers and metadata servers that the roster does not assign to this machine. It
// deletes no store.
func (ps *Processes) StopUnlisted(ctx context.Context, r *roster.Roster, me roster.Machine) (err error) {
	listed := map[string]bool{}
	for _, d := range members.DaemonsOf(r, me) {
		listed[d.Name()] = true
	}
	for _, c := range r.CoordinatorsOn(me) {
		listed[ChildCoordinator(installation.CoordinatorState{Name: c.Name})] = true
	}
	for _, name := range ps.Children.Known() {
		switch kind, id, _ := strings.Cut(name, "."); {
		case listed[name] || id == "":
		case kind == "coordinator":
			err = errors.Join(err, ps.Children.Stop(ctx, name, ps.CoordinatorCommand(installation.CoordinatorState{Name: id})))
		case slices.Contains([]config.Kind{config.Mon, config.Mgr, config.MDS}, config.Kind(kind)):
			err = errors.Join(err, ps.Children.Stop(ctx, name, ps.In.Config.Command(config.Ref{Kind: config.Kind(kind), ID: id})))
		}
	}
	return err
}

// StopGroups stops the chosen children in the order of `down`.
func (ps *Processes) StopGroups(ctx context.Context, chosen func(name string) bool) error {
	for _, group := range ps.StopOrder() {
		errs := make([]error, len(group))
		var stops sync.WaitGroup
		for i, c := range group {
			if chosen(c.Name) {
				stops.Go(func() { errs[i] = ps.Children.Stop(ctx, c.Name, c.Cmd) })
			}
		}
		stops.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}

// memberCoordinatorArgs returns the arguments in which a member's coordinator differs from that of a single machine.
func (ps *Processes) memberCoordinatorArgs(c installation.CoordinatorState) []string {
	args := []string{"--ceph-monitors-file", ps.In.MonitorsFile(), "--history", strconv.FormatInt(ps.In.Roster().Rescued, 10)}
	if all := ps.In.Roster().Coordinators; len(all) == 1 && all[0].Name == c.Name { // it can start a new log, if its own was lost
		args = append(args, "--members", c.Name+"="+ps.In.CoordinatorAddress(c))
	}
	if restored := ps.In.LastRescue(); restored != "" {
		args = append(args, "--restored", restored)
	}
	return args
}
