//go:build !linux

package inspect

import "github.com/holdfast-storage/holdfast/pkg/base/fault"

func mountUntrusted(_, _, kind string) error {
	return fault.New(fault.Unsupported, "mounting %s needs Linux", kind)
}

func unmount(string) error { return nil }
