package console

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// On a terminal, there are two prompts: a question instead of --yes, and a text to type instead of --token.

// AskYes reports whether the user agrees. Without a terminal, it returns false.
func AskYes(cmd *cobra.Command, question string) bool {
	answer := strings.ToLower(Prompt(cmd, question+" [y/N] "))
	return answer == "y" || answer == "yes"
}

// AskToType reports whether the user types the text. Without a terminal, it returns false.
func AskToType(cmd *cobra.Command, text string) bool {
	return Prompt(cmd, "Type "+text+" to continue: ") == text && text != ""
}

// AskToDestroy reports whether the user confirms a destruction by typing text.
func AskToDestroy(cmd *cobra.Command, what, text string) bool {
	fmt.Fprintf(cmd.ErrOrStderr(), "This destroys %s.\n", what)
	return AskToType(cmd, text)
}

// IsInteractive reports whether a command may prompt after its preview. A script that runs in a terminal and reads the preview must not
// wait for an answer.
func IsInteractive(cmd *cobra.Command) bool {
	format, _ := cmd.Flags().GetString("output")
	return !IsDryRun(cmd) && (format == "" || format == "wide") && AllTerminals(cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
}

// Prompt returns "" if there is no terminal, or if the input ends or is interrupted.
func Prompt(cmd *cobra.Command, text string) string {
	in := TerminalOf(cmd)
	if in == nil {
		return ""
	}
	fmt.Fprint(cmd.ErrOrStderr(), text)
	line, err := readLine(cmd.Context(), in)
	if err != nil {
		fmt.Fprintln(cmd.ErrOrStderr())
	}
	return strings.TrimSpace(line)
}

// AgreesToPreview asks the user to confirm a change that the command has shown, and that --yes would confirm.
func AgreesToPreview(cmd *cobra.Command) bool { return IsInteractive(cmd) && AskYes(cmd, "Continue?") }

// Unconfirmed is the result of a command that stops after its preview. Only a dry run succeeds, so that `a && b` stops.
func Unconfirmed(cmd *cobra.Command) error {
	switch {
	case IsDryRun(cmd):
		return nil
	case IsInteractive(cmd):
		return fault.New(fault.Precondition, "the change was not confirmed")
	}
	return fault.New(fault.Precondition, "the change was not confirmed: add the flag that is shown above, or --dry-run for only a preview")
}

// readLine reads a line of input, or returns when a signal cancels ctx. The read then stays blocked until the program exits.
func readLine(ctx context.Context, in *os.File) (string, error) {
	lines := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n') // an incomplete line is rejected below
		lines <- line
	}()
	select {
	case line := <-lines:
		if !strings.HasSuffix(line, "\n") {
			return "", io.ErrUnexpectedEOF
		}
		return line, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// TerminalOf returns the terminal from which the command can read an answer, or nil.
func TerminalOf(cmd *cobra.Command) *os.File {
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		return in
	}
	return nil
}

// AllTerminals reports whether all streams are terminals.
func AllTerminals(streams ...any) bool {
	return !slices.ContainsFunc(streams, func(stream any) bool {
		file, ok := stream.(*os.File)
		return !ok || !term.IsTerminal(int(file.Fd()))
	})
}
