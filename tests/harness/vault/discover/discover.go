// Package discover is a stub for the package with which Vault finds other servers. A single server does not need it.
package discover

import (
	"errors"
	"log"
)

// Provider is a cloud provider.
type Provider interface{}

// Providers is empty.
var Providers = map[string]Provider{}

// Discover is a stub that finds no servers.
type Discover struct{}

// Option is ignored.
type Option func(*Discover) error

// New returns a Discover.
func New(...Option) (*Discover, error) { return &Discover{}, nil }

// WithProviders has no effect.
func WithProviders(map[string]Provider) Option { return nil }

// Addrs always fails. Vault calls it only to find servers in a cloud.
func (*Discover) Addrs(string, *log.Logger) ([]string, error) {
	return nil, errors.New("no clouds here")
}
