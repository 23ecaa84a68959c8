//go:build cgo && ceph_preview

package main

import "github.com/holdfast-storage/holdfast/pkg/ceph/native"

// needsCeph returns nil, because this build has Ceph's client libraries.
func needsCeph() error { return nil }

func newDialer() dialer { return native.NewDialer() }
