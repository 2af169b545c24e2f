package spoor

import "testing"

func TestSignUserID(t *testing.T) {
	const want = "u42.168f3ef0b95e3bc5eea6df8da6e5280ec3fef293908e5efc458372588ba8ab8b"
	if got := SignUserID("secret", "u42"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
