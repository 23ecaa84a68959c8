//go:build cgo && ceph_preview

package main

import (
	"log/slog"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
)

// needsCeph returns nil, because this build has Ceph's client libraries.
func needsCeph() error { return nil }

func newDialer() dialer { return native.NewDialer() }

// newRequestDialer returns a dialer for services that dial for every request. The dialer uses a short timeout for closing connections to
// monitors that were replaced. owner identifies the process across restarts.
func newRequestDialer(owner string, log *slog.Logger) dialer {
	d := native.NewDialerWith(native.Timeouts{Superseded: time.Minute})
	d.BypassManager(owner, log)
	return d
}
