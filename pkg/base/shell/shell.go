// Package shell quotes values for the commands that Holdfast prints for the user to run.
//
// Invariant: a POSIX shell reads a quoted value as one word with exactly the original bytes.
//
// It imports only the standard library and runs nothing.
package shell

import "strings"

// Quote returns the value as one shell word. A value without special characters is returned unchanged.
func Quote(value string) string {
	if value != "" && !strings.ContainsFunc(value, special) && value[0] != '=' { // zsh expands =word
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// Join quotes each word and separates the words by spaces.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

func special(r rune) bool {
	plain := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("_@%+=:,./-", r)
	return !plain
}
