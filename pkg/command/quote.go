package command

import "github.com/holdfast-storage/holdfast/pkg/internal/text/shell"

// Quote returns a value as one shell word, for a command that is printed for the user. It exposes shell.Quote to packages outside pkg,
// which cannot import the shell package. Arguments of a Cmd are never quoted.
func Quote(value string) string { return shell.Quote(value) }
