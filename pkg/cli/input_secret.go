//go:build linux

package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

const maxSecret = 8 * storage.KiB

// readSecret reads one line from a file, or from standard input if the path is "-". Its errors omit the path, which may be the secret
// itself.
func readSecret(cmd *cobra.Command, what, path string) (storage.Secret, error) {
	flag, in := "--"+strings.ToLower(what)+"-file", cmd.InOrStdin()
	var data []byte
	var err error
	if path != "-" {
		var file *os.File
		if file, err = os.Open(path); err == nil {
			defer file.Close()
			in = file
		}
	}
	if err == nil {
		data, err = readHidden(cmd, in, "Enter the "+what+": ")
	}
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err
	}
	secret := userfile.Secret(data)
	switch {
	case err != nil:
		return secret, fault.New(fault.Invalid, "read %s: %w; the flag takes the path of a file that contains the %s", flag, err, what)
	case secret.Reveal() == "" || strings.Contains(secret.Reveal(), "\n"):
		return secret, fault.New(fault.Invalid, "the %s must be one line: put it into a file, and pass that with %s", what, flag)
	}
	return secret, nil
}

// readHidden reads all input, and returns its userfile.Text. From a terminal it reads one line, without echo.
func readHidden(cmd *cobra.Command, in io.Reader, prompt string) ([]byte, error) {
	read := func() ([]byte, error) { return userfile.ReadAll(in, maxSecret) }
	if file, ok := in.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		if state, err := term.GetState(int(file.Fd())); err == nil {
			defer func() { _ = term.Restore(int(file.Fd()), state) }() // a signal during the prompt would leave echo off
		}
		fmt.Fprint(cmd.ErrOrStderr(), prompt)
		defer fmt.Fprintln(cmd.ErrOrStderr())
		read = func() ([]byte, error) { return term.ReadPassword(int(file.Fd())) }
	}
	var data []byte
	done := make(chan error, 1)
	go func() { // a blocked read cannot be cancelled; it stops with the process
		var err error
		data, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return userfile.Text(data), err
	case <-cmd.Context().Done():
		return nil, cmd.Context().Err()
	}
}
