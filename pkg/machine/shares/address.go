package shares

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/share/floatingip"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

func (s *Service) changeAddress(ctx context.Context, r shareapi.AddressRequest) (o shareapi.Overview, err error) {
	v, err := s.observe(ctx, !r.Force)
	if err != nil || v.Address == r.Address {
		return v.overview(), err
	}
	if !r.Force {
		err = requireUnused(v.overview().Shares)
	}
	if err == nil && r.Address.IsValid() && r.Address.Addr() != v.Address.Addr() {
		err = s.checkAddress(r.Address)
	}
	v.Address = r.Address
	if err == nil {
		server := v.Holder
		if r.Address.IsValid() && (v.silence != nil || len(v.Shares) == 0) { // this machine can take over
			server = s.Machine
		}
		err = s.checkOn(ctx, server, v.Config)
	}
	if err != nil || r.DryRun {
		return v.overview(), err
	}
	_, err = s.store().Configure(ctx, func(now *state) error {
		now.Address = r.Address
		return nil
	})
	if err != nil {
		return o, err
	}
	return s.settle(ctx)
}

func (s *Service) checkAddress(address netip.Prefix) error {
	for _, m := range s.others() { // it may be off
		if m.Address == address.Addr().String() {
			return fault.New(fault.Busy, "%s is the address of %s: choose an unused one", m.Address, m.Name)
		}
	}
	return floatingip.CheckUnused(address)
}

// setAddress makes an address, or none, this machine's only floating one. A file records it for the next supervisor.
func (s *Service) setAddress(address netip.Prefix, lifetime time.Duration) error {
	file := filepath.Join(config.Paths{Dir: s.Dir}.Run(), "shares.address")
	if text, err := os.ReadFile(file); err == nil && !s.address.IsValid() {
		s.address, _ = netip.ParseAddr(string(text)) // the file is written by rename
	}
	if s.address.IsValid() && s.address != address.Addr() {
		if err := floatingip.Drop(s.address); err != nil {
			return err
		}
		os.Remove(file)
	}
	s.address = address.Addr()
	if !address.IsValid() {
		return nil
	}
	err := floatingip.Hold(address, lifetime)                           // first, because a slow disk would extend the lease
	_ = durable.WriteIfChanged(file, []byte(s.address.String()), 0o644) // a full disk must not stop the shares
	return err
}
