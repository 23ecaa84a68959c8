package share

// LockLimit describes what a protocol's clients do not share with the programs on a mount of the volume, or in its pods.
func (s Share) LockLimit(p Protocol) string {
	switch {
	case p == NFS:
		return "NFS clients and programs on a mount or in a pod see each other's fcntl locks, but not the programs' flock locks"
	case s.SMB.TimeMachine:
		return "the clients of a Time Machine share cache files and keep their locks from programs on a mount or in a pod, so they can " +
			"overwrite what such a program changes"
	}
	return "SMB clients and programs on a mount or in a pod see each other's byte-range (fcntl) locks, but not the programs' flock locks, " +
		"or that Windows has a file open; a Linux client needs the mount option cache=none"
}
