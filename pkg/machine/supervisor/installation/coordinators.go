package installation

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
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// The timeouts of the bring-up steps. They allow for a slow and busy machine.
const (
	MonTimeout    = 60 * time.Second
	OSDsTimeout   = 120 * time.Second
	MgrTimeout    = 5 * time.Minute // the mgr compiles its Python modules at each start
	MDSTimeout    = 90 * time.Second
	CSITimeout    = 30 * time.Second
	HealthTimeout = 60 * time.Second
)

// CoordinatorState is a coordinator's name and port.
type CoordinatorState struct {
	Name string `json:"name"`
	Port int    `json:"port"`
}

// The shared subdirectories of the coordinators' directory. Each member also has a subdirectory of its own.
const (
	CADir    = "ca"
	AdminDir = supervisorapi.AdminDir
	AgentDir = "agent"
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
	for at := s.PortHigh + PortBlock/2; errors.Is(err, fault.Busy); at += PortBlock {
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

// CoordinatorDir returns a path in the coordinators' directory.
func (in *Installation) CoordinatorDir(name string) string {
	return filepath.Join(supervisorapi.CoordinatorDir(in.Dir), name)
}

// CoordinatorAddress returns the host and port of a coordinator on this machine.
func (in *Installation) CoordinatorAddress(c CoordinatorState) string {
	return net.JoinHostPort(in.State.Address, strconv.Itoa(c.Port))
}

// Coordinators returns the coordinators of this machine.
func (in *Installation) Coordinators() (list []CoordinatorState) {
	if !in.IsMember() {
		return in.State.Coordinators
	}
	for _, c := range in.Roster().CoordinatorsOn(in.Self()) {
		address, _ := netip.ParseAddrPort(c.Address) // CoordinatorsOn has compared it
		list = append(list, CoordinatorState{c.Name, int(address.Port())})
	}
	return list
}

// CoordinatorAddresses returns the addresses of all coordinators, those of this machine first.
func (in *Installation) CoordinatorAddresses() []string {
	var list []string
	for _, c := range in.Coordinators() {
		list = append(list, in.CoordinatorAddress(c))
	}
	if in.IsMember() {
		others := slices.DeleteFunc(in.Roster().CoordinatorAddresses(), func(a string) bool { return slices.Contains(list, a) })
		list = append(list, others...)
	}
	return list
}

// CoordinatorKey is the file with the coordinators' Ceph key.
func (in *Installation) CoordinatorKey() string { return in.CoordinatorDir("ceph.key") }

// renewBefore is how long before its expiry a certificate is renewed, and RenewInterval is how often the expiry is checked.
const (
	renewBefore   = pki.Life / 3
	RenewInterval = time.Hour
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

// CheckLeader checks that a coordinator leads.
func (in *Installation) CheckLeader(ctx context.Context) error {
	client, err := in.DialCoordinators()
	if err != nil {
		return err
	}
	defer client.Close()
	return wait.Within(ctx, CSITimeout, "no coordinator became the leader", filepath.Join(in.Paths.Log(), "coordinator.*.out"),
		func(ctx context.Context) (bool, error) {
			var last error
			for _, address := range in.CoordinatorAddresses() {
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

// DialCoordinators returns a client of all coordinators, which the caller must close.
func (in *Installation) DialCoordinators() (*coordinatorapi.Client, error) {
	store, err := pki.Open(in.CoordinatorDir(AdminDir))
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, in.CoordinatorAddresses()), nil
}
