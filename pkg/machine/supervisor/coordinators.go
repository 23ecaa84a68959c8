package supervisor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// CoordinatorState is a coordinator's name and port.
type CoordinatorState struct {
	Name string `json:"name"`
	Port int    `json:"port"`
}

// The shared subdirectories of the coordinators' directory. Each member also has a subdirectory of its own.
const (
	caDir    = "ca"
	adminDir = supervisorapi.AdminDir
	agentDir = "agent"
)

// assignCoordinatorPorts assigns ports to the coordinators of a cluster that has none. It prefers the top of the cluster's own port range.
func (s *State) assignCoordinatorPorts(count int) error {
	if len(s.Coordinators) > 0 {
		return nil
	}
	base := s.PortHigh + 1 - count
	err := checkPorts(s.Address, base, s.PortHigh)
	if err == nil {
		s.PortHigh = base - 1
	}
	// Otherwise use the middle of a port block, because stopped clusters may have fixed ports at both ends of their blocks.
	for at := s.PortHigh + portBlock/2; errors.Is(err, fault.Busy); at += portBlock {
		if at+count-1 > maxPort {
			return fault.New(fault.Exhausted, "cannot find %d consecutive free ports on %s above %d for the coordinators",
				count, s.Address, s.PortHigh)
		}
		base, err = at, checkPorts(s.Address, at, at+count-1)
	}
	if err != nil {
		return err
	}
	for i := range count {
		s.Coordinators = append(s.Coordinators, CoordinatorState{fmt.Sprint("c", i+1), base + i})
	}
	return nil
}

func (in *installation) coordinatorDir(name string) string {
	return filepath.Join(supervisorapi.CoordinatorDir(in.dir), name)
}

func (in *installation) coordinatorAddress(c CoordinatorState) string {
	return net.JoinHostPort(in.state.Address, strconv.Itoa(c.Port))
}

// coordinators returns the coordinators of this machine.
func (in *installation) coordinators() (list []CoordinatorState) {
	if !in.isMember() {
		return in.state.Coordinators
	}
	for _, c := range in.roster().CoordinatorsOn(in.self()) {
		address, _ := netip.ParseAddrPort(c.Address) // CoordinatorsOn has compared it
		list = append(list, CoordinatorState{c.Name, int(address.Port())})
	}
	return list
}

// coordinatorAddresses returns the addresses of all coordinators, those of this machine first.
func (in *installation) coordinatorAddresses() []string {
	var list []string
	for _, c := range in.coordinators() {
		list = append(list, in.coordinatorAddress(c))
	}
	if in.isMember() {
		others := slices.DeleteFunc(in.roster().CoordinatorAddresses(), func(a string) bool { return slices.Contains(list, a) })
		list = append(list, others...)
	}
	return list
}

func (in *installation) coordinatorKey() string { return in.coordinatorDir("ceph.key") }

func childCoordinator(c CoordinatorState) string { return "coordinator." + c.Name }

func (ps *processes) coordinatorCommand(c CoordinatorState) command.Cmd {
	var voters []string
	for _, m := range ps.state.Coordinators {
		voters = append(voters, m.Name+"="+ps.coordinatorAddress(m))
	}
	cluster := []string{"--members", strings.Join(voters, ","), "--ceph-monitors", strings.Join(ps.config.MonitorAddresses(), ",")}
	if ps.isMember() {
		cluster = ps.memberCoordinatorArgs(c)
	}
	return command.Cmd{Name: ps.tools.Executable, Args: slices.Concat([]string{
		"coordinator", "--ca", ps.coordinatorDir(caDir), "--certs", ps.coordinatorDir(c.Name), "--dir",
		filepath.Join(ps.coordinatorDir(c.Name), "log"), "--address", ps.coordinatorAddress(c),
	}, cluster, []string{"--ceph-key-file", ps.coordinatorKey(), "--metrics-listen", ps.metricsOf(childCoordinator(c))},
		ps.movedCoordinators())}
}

// startCoordinators issues the certificates and starts the members, which wait for Ceph on their own.
func (s *startup) startCoordinators(ctx context.Context) error {
	if err := s.issuer.certify(time.Now()); err != nil {
		return err
	}
	for _, c := range s.state.Coordinators {
		if err := s.children.StopIfOutdated(ctx, childCoordinator(c), s.processes.coordinatorCommand(c)); err != nil {
			return err
		}
		if _, err := s.processes.supervise(childCoordinator(c), s.processes.coordinatorCommand(c)); err != nil {
			return err
		}
	}
	return nil
}

// renewBefore is how long before its expiry a certificate is renewed, and renewInterval is how often the expiry is checked.
const (
	renewBefore   = pki.Life / 3
	renewInterval = time.Hour
)

// needsRenewal reports whether a certificate expires soon, or was issued while the clock was ahead. A clock that is even earlier than the
// CA has not been set yet, so a certificate from it would be useless.
func needsRenewal(expires time.Time, ca pki.Pair, now time.Time) bool {
	if left := expires.Sub(now); left <= pki.Life+time.Hour {
		return left <= renewBefore
	}
	authority, err := tls.X509KeyPair(ca.Cert, ca.Key)
	return err == nil && now.After(authority.Leaf.NotBefore)
}

// renew renews certificates before they expire, until ctx is done.
func (s *Supervisor) renew(ctx context.Context) {
	for wait.For(ctx, renewInterval) {
		if err := s.issuer.certify(time.Now()); err != nil {
			s.tools.Log.Error("could not renew certificates", logging.KeyError, err)
		}
		if err := s.s3.Renew(ctx); err != nil && ctx.Err() == nil {
			s.tools.Log.Error("could not renew the S3 certificate", logging.KeyError, err)
		}
		for _, store := range []*pki.Store{s.issuer.metricsCert.Load(), s.member.Cert} {
			if store == nil {
				continue
			}
			if err := store.Reload(); err != nil {
				s.tools.Log.Error("cannot load the new certificate", logging.KeyError, err)
			}
		}
	}
}

// awaitLeader waits until a coordinator is the leader. For an existing cluster, a missing leader is only reported, because the cluster
// works without a leader and its agent still starts OSDs.
func (s *startup) awaitLeader(ctx context.Context) error {
	err := s.checkLeader(ctx)
	if errors.Is(err, fault.Unavailable) && s.state.Formed {
		s.life.notify(err.Error())
		return nil
	}
	return err
}

func (in *installation) checkLeader(ctx context.Context) error {
	client, err := in.dialCoordinators()
	if err != nil {
		return err
	}
	defer client.Close()
	return wait.Within(ctx, csiTimeout, "no coordinator became the leader", filepath.Join(in.paths.Log(), "coordinator.*.out"),
		func(ctx context.Context) (bool, error) {
			var last error
			for _, address := range in.coordinatorAddresses() {
				api, err := client.At(address)
				if err != nil {
					return false, err
				}
				asking, cancel := context.WithTimeout(ctx, time.Second)
				status, err := api.GetStatus(asking, &coordinatorv1.GetStatusRequest{})
				cancel()
				if err == nil && status.GetLeader() != nil {
					return true, nil
				}
				last = errors.Join(last, fault.FromStatus(err))
			}
			return false, last
		})
}

// dialCoordinators returns a client of all coordinators, which the caller must close.
func (in *installation) dialCoordinators() (*coordinatorapi.Client, error) {
	store, err := pki.Open(in.coordinatorDir(adminDir))
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, in.coordinatorAddresses()), nil
}
