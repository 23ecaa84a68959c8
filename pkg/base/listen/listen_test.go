package listen

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestATakenPortNamesItsHolder(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	err = CheckPort("127.0.0.1", l.Addr().(*net.TCPAddr).Port)
	if !errors.Is(err, fault.Busy) || !strings.Contains(err.Error(), "pid ") {
		t.Errorf("got %v", err)
	}
}

func TestASocketIsPrivateFromItsCreation(t *testing.T) {
	listener, err := Private(t.Context(), filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	info, err := os.Stat(listener.Addr().String())
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
}
