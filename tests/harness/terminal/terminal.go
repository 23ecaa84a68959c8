// Package terminal gives a test a pseudo-terminal.
package terminal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Run types a text on a pseudo-terminal, and returns the screen after run has used it.
func Run(t *testing.T, typed string, run func(*os.File) error) (string, error) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err = errors.Join(err, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)); err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	screen := make(chan []byte)
	go func() {
		text, _ := io.ReadAll(keyboard) // ends with EIO when the terminal is closed
		screen <- text
	}()
	fmt.Fprint(keyboard, typed)
	err = run(terminal)
	terminal.Close()
	return string(<-screen), err
}
