package daemon

// MaxReplicas is the number of copies that a pool gets when there are enough OSDs.
//
// Deprecated: Use placement.CopiesFor.
const MaxReplicas = 3

// Replicas returns the size of new pools.
//
// Deprecated: Use Copies.
func (c Config) Replicas() int { return min(c.Copies().Size, c.OSDs) }

// MinReplicas returns how many copies must be up for writes to continue.
//
// Deprecated: Use Copies.
func (c Config) MinReplicas() int { return min(c.Copies().MinSize, c.OSDs) }
