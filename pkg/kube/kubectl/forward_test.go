package kubectl

import (
	"strings"
	"testing"
)

func FuzzParseForwarding(f *testing.F) {
	for line, want := range map[string]bool{
		"Forwarding from 127.0.0.1:41234 -> 8443": true, "Forwarding from [::1]:8470 -> 8443": true,
		"Handling connection for 41234": false, "127.0.0.1:1": false, "Forwarding from ": false,
	} {
		if _, ok := parseForwarding(line); ok != want {
			f.Errorf("%q: got %t", line, ok)
		}
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		if address, ok := parseForwarding(line); ok && (!address.IsValid() || !strings.HasPrefix(line, "Forwarding")) {
			t.Errorf("%q gives %s", line, address)
		}
	})
}
