package ceph

import "context"

// ClientAdmin has the operations for managing clients that no monitor or manager command offers. All methods need an
// administrator's caps.
type ClientAdmin interface {
	// EnsureImageNamespace initialises a pool for RBD, and creates a namespace unless it exists. It returns fault.Unsupported after it has
	// initialised an erasure-coded pool, which stores only the data of images and needs no namespace.
	EnsureImageNamespace(ctx context.Context, pool, namespace string) error
	// ImageNamespaces lists the RBD namespaces of a pool.
	ImageNamespaces(ctx context.Context, pool string) ([]string, error)
	// SetGroupNamespace makes new subvolumes of an existing group store their data in a RADOS namespace.
	SetGroupNamespace(ctx context.Context, filesystem, group, namespace string) error
	// TellMonitor sends a command to one monitor, as `ceph tell mon.ID` does, and returns the output buffer.
	TellMonitor(ctx context.Context, id string, cmd map[string]any) ([]byte, error)
}
