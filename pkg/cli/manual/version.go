package manual

import "runtime/debug"

// Unset is the version of a program that was not built by the release script.
const Unset = "dev"

// Version returns a program's version. That is the version set by the linker, or else the module version after `go install MODULE@VERSION`.
func Version(linked string) string {
	if info, ok := debug.ReadBuildInfo(); ok && linked == Unset && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	return linked
}
