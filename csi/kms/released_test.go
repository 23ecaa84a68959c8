package kms

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"
)

// TestAKeyThatTheReleasedVersionWrappedIsUnwrapped uses a volume key wrapped by the released version. The volume no longer exists.
func TestAKeyThatTheReleasedVersionWrappedIsUnwrapped(t *testing.T) {
	wrapped := Wrapped{
		Default,
		"AVlgAAAcmhu+uECdSAvrYZ2585W0qsR2W9OOdWIi98T5dhOWG3s0KMoEr8scEkBAYhov4BqMtoNQuqcSYUbzkTb7gRodjrfbYO5s6fCGh9vToUv8VIZeKFwvjivBtCVyl81mdHGscyiIT+0SiA==",
	}
	key, err := Config{}.Keyring(map[string]string{Passphrase: "5DDNJN4SAZSBBOSRIS26YBSXRT"}).Unwrap(t.Context(), wrapped)
	if err != nil {
		t.Fatal(err)
	}
	if sum := sha256.Sum256([]byte(key.Reveal())); hex.EncodeToString(
		sum[:]) != "3192902ddfee5fec88131482c42b6c80106a0727b131f6f9be94530700a91dc4" {
		t.Errorf("another key came out: its SHA-256 is %x", sum)
	}
}
