package config

import (
	"os"
	"testing"
)

// TestKeyringsOfTheReleasedVersionAreRead uses the keyrings of a cluster that no longer exists. Never edit them.
func TestKeyringsOfTheReleasedVersionAreRead(t *testing.T) {
	for _, c := range []struct{ file, entity, key string }{
		{"client.admin.keyring", Admin, "AQABIilrMID0FBAAgoYUyxIW90AQSfAVakVrSA=="},
		{"osd.0.keyring", "osd.0", "AQABIilrAmvYFhAAu7lw5yC+2OUGHzH42q8aog=="},
		{"mon.a.keyring", "mon.", "AQABIilrmbZ9FBAAwl/DH9T2B+U+g4IkGkAy+A=="},
		{"boot", Provisioner, "AQABIilrWcKcFRAASgs+2dzbkSOKwLB/MOB+YQ=="},
		{"boot", "mds.a", "AQABIilryk8PFxAAX2AgRCI0M3m8Mbs7KhNVjA=="},
	} {
		data, err := os.ReadFile("testdata/released/" + c.file)
		if err != nil {
			t.Fatal(err)
		}
		if key, err := ParseKeyring(data, c.entity); err != nil || key.Reveal() != c.key {
			t.Errorf("%s: the key of %s is %q: %v", c.file, c.entity, key.Reveal(), err)
		}
	}
}
