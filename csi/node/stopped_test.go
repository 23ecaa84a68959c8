package node

import "testing"

func TestOnlyErrorsStopAFileSystem(t *testing.T) {
	for options, want := range map[[2]string]bool{
		{"rw,relatime", "rw,errors=remount-ro"}: false,
		{"ro,relatime", "ro"}:                   false, // by mountOptions
		{"rw,relatime", "ro"}:                   true,
		{"rw", "rw,emergency_ro"}:               true,
		{"rw", "rw,shutdown"}:                   true,
	} {
		if isStopped(options[0], options[1]) != want {
			t.Errorf("%q: want %v", options, want)
		}
	}
}
