//go:build linux

package console

import (
	"bytes"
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

// MaxSecret limits the size of a password or key.
const MaxSecret = 8 * storage.KiB

// ReadSecret reads one line from a file, or from standard input if the path is "-". Its errors omit the path, which may be the secret
// itself.
func ReadSecret(cmd *cobra.Command, what, path string) (storage.Secret, error) {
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
		data, err = ReadHidden(cmd, in, "Enter the "+what+": ")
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

// ReadHidden reads all input, and returns its userfile.Text. From a terminal it reads one line, without echo.
func ReadHidden(cmd *cobra.Command, in io.Reader, prompt string) ([]byte, error) {
	read := func() ([]byte, error) { return userfile.ReadAll(in, MaxSecret) }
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

// ReadNewPassword passes a password to a function that checks it. On a terminal, it then asks for the password again.
func ReadNewPassword(cmd *cobra.Command, accept func(storage.Secret) error) error {
	typed, err := ReadHidden(cmd, cmd.InOrStdin(), "Password: ")
	if err != nil {
		return fmt.Errorf("read the password: %w", err)
	}
	err = accept(userfile.Secret(typed))
	if file, ok := cmd.InOrStdin().(*os.File); err != nil || !ok || !term.IsTerminal(int(file.Fd())) {
		return err
	}
	again, err := ReadHidden(cmd, cmd.InOrStdin(), "Repeat it: ")
	if err == nil && !bytes.Equal(typed, again) {
		err = fault.New(fault.Invalid, "the passwords do not match; nothing was changed")
	}
	return err
}

// InputHelp ends the help of a command that reads a password.
const InputHelp = "On a terminal, the command asks for the password. Otherwise it reads one line from standard input."
