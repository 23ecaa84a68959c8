//go:build !pacific || !ceph_preview

package native

import _ "embed"

// Without these tags, go-ceph does not compile against Debian's libraries, and its errors do not name the cause. The go command resolves
// embedded files before it compiles anything, so this pattern stops the build with one line.
//
//go:embed "Holdfast needs build tags. Use make, or export GOFLAGS=-tags=pacific,ceph_preview"
var _ string
