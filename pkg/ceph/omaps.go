package ceph

import "context"

// Omaps gives access to the omaps of the objects in one pool and namespace, with keys and values as text. It can read and remove entries
// but not add them, because Holdfast only uses it for data that ceph-csi wrote.
type Omaps interface {
	// Pairs returns the entries whose keys start with prefix, or fault.NotFound if the object does not exist.
	Pairs(ctx context.Context, name, prefix string) (map[string]string, error)
	// RemoveKey removes an entry. A missing key or object is not an error.
	RemoveKey(ctx context.Context, name, key string) error
	// Remove removes an object with its omap. It returns fault.NotFound if the object does not exist.
	Remove(ctx context.Context, name string) error
}
