package csiclient

import (
	"strings"

	syntax "go.yaml.in/yaml/v3"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// passphraseKey is the secret key name for the passphrase that wraps volume keys. It may be prefixed with "CLUSTER-ID.".
const passphraseKey = "encryptionPassphrase"

// checkNewPassphrases returns an error if YAML parsing changed a passphrase, so that its value differs from the text in the file. The
// active passphrase and the old passphrase are exempt, because keys may already be wrapped with their parsed values.
func checkNewPassphrases(data []byte, read map[string]string, effective string) error {
	for key, value := range read {
		isNew := (key == passphraseKey || strings.HasSuffix(key, "."+passphraseKey)) && (value != effective || value == "")
		if isNew && (value == "" || !isVerbatim(string(data), key, value)) {
			return fault.New(fault.Invalid, "nothing was rewrapped, because YAML parsing would alter the value of %s (for example, "+
				"if it contains \" #\" or starts with 0): put the value in single quotes, or use `holdfast volume change-passphrase`", key)
		}
	}
	return nil
}

// isVerbatim reports whether YAML parsing kept a key's value as the user wrote it. That is the case if the value is quoted, or equals the
// text after the key.
func isVerbatim(text, key, value string) bool {
	var document syntax.Node
	if syntax.Unmarshal([]byte(text), &document) != nil || len(document.Content) != 1 {
		return false
	}
	mapping, lines, same := document.Content[0], strings.Split(text, "\n"), false
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		name, node := mapping.Content[i], mapping.Content[i+1]
		if name.Value != key || name.Line > len(lines) {
			continue
		}
		line := []rune(strings.TrimSuffix(lines[name.Line-1], "\r"))
		_, written, _ := strings.Cut(string(line[min(name.Column-1, len(line)):]), ": ")
		rest, starts := strings.CutPrefix(written, value)
		switch {
		case node.Style == syntax.SingleQuotedStyle || node.Style == syntax.DoubleQuotedStyle:
			same = node.Anchor == "" && node.Value == value
		case node.Style == syntax.LiteralStyle:
			same = node.Value == value && !strings.HasSuffix(value, "\n")
		case mapping.Style == syntax.FlowStyle:
			same = starts && (strings.TrimSpace(rest) == "}" || rest == "," || rest == "" || strings.HasPrefix(rest, ", "+passphraseKey))
		default:
			same = starts && rest == ""
		}
	}
	return same
}
