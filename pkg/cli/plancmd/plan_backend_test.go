package plancmd

import "testing"

func TestTokensAreComparedInAnyOrder(t *testing.T) {
	if !sameToken("B,A", "A,B") || sameToken("A", "A,B") || sameToken("", "A") {
		t.Error("they are not")
	}
}
