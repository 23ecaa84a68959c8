package ceph

import "context"

type freshKey struct{}

// Fresh returns a context with which Pools and Filesystems query the monitors and bypass the cache.
func Fresh(ctx context.Context) context.Context { return context.WithValue(ctx, freshKey{}, true) }

// WantsFresh reports whether a context comes from Fresh.
func WantsFresh(ctx context.Context) bool { return ctx.Value(freshKey{}) != nil }
