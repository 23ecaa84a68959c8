package support

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const removed = "[removed]"

// Parts of the rules below.
const (
	// sensitiveName matches the end of a name that indicates a secret value, in a field, option, flag or variable.
	sensitiveName = `(?i:secret|password|passwd|passphrase|token|signature|credential|` +
		`(?:secret|access|user|admin|private|api|crypt|encryption)[_. -]?keys?(?:[_-]?id)?)`
	// quoted matches a string in JSON, or in JSON that is nested in a JSON string.
	quoted = `(?:(")(?:[^"\\\n]|\\.)*"|(\\").*?\\"|(')[^'\n]*')`
	// keepQuotes is the replacement for a quoted secret. It preserves the prefix and the quotes, so that JSON stays valid.
	keepQuotes = "${1}${2}${3}${4}" + removed + "${2}${3}${4}"
)

type rule struct {
	pattern     *regexp.Regexp
	replacement string
}

// textRules are the rules that can match across lines. Each pattern starts with a literal, which makes it fast.
var textRules = []rule{
	{regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----(?:[A-Za-z0-9+/=\s]|\\+[nr/])*(?:-----END [A-Z ]*PRIVATE KEY-----)?`), removed},
	{regexp.MustCompile(`holdfast-join-\d+\.[\w-]+`), removed},
	{regexp.MustCompile(`eyJ[\w-]{8,}\.[\w-]+\.[\w-]*`), removed}, // JSON web tokens, such as service account tokens
	{regexp.MustCompile(`hv[sbr]\.[\w-]{20,}`), removed},          // Vault tokens
	{regexp.MustCompile(`(://[^\s/:@"]+:)[^\s/@"]+@`), "${1}" + removed + "@"},
	// This annotation holds a second copy of an object's spec, whose escaping hides the fields from the other rules.
	{regexp.MustCompile(`(last-applied-configuration": ?)` + quoted), keepQuotes},
	// This rule covers environment variables of pods, and options in `ceph config dump`.
	{regexp.MustCompile(`(name\\?": ?\\?"[^"\n]*` + sensitiveName + `\\?",\s*\\?"value\\?": ?)` + quoted), keepQuotes},
	// The monitors log commands with their arguments.
	{regexp.MustCompile(`(config(?:-key)? (?:set|put)\b[^\n]*?\bval(?:ue)?\\?": ?)` + quoted), keepQuotes},
	{regexp.MustCompile(`(config(?:-key)? (?:set|put)\b[^\n]*?\bval(?:ue)?=)[^\n"\\]*`), "${1}" + removed},
}

// lineRules are slow, so they are only applied to lines that contain one of lineWords.
var (
	lineWords = []string{"secret", "passw", "passphrase", "token", "signature", "credential", "key", "bearer"}
	lineRules = []rule{
		{regexp.MustCompile(`(` + sensitiveName + `(?:\\?"|')?\s*[:=]\s*)` + quoted), keepQuotes},
		{regexp.MustCompile(`(` + sensitiveName + ` ?= ?)[^\s"'\\&]+`), "${1}" + removed},
		{regexp.MustCompile(`(` + sensitiveName + `: +|--[\w-]*` + sensitiveName + `(?: +|",\s*")|(?i:bearer) )[^\s"'\\&]{8,}`),
			"${1}" + removed},
	}
)

// redactor removes secrets from text: known values, values that are named like secrets, and words that have the form of a key.
type redactor struct{ known *strings.Replacer }

func newRedactor(secrets []storage.Secret) redactor {
	var forms []string
	for _, secret := range secrets {
		for _, value := range []string{secret.Reveal(), strings.TrimSpace(secret.Reveal())} {
			if value != "" {
				forms = append(forms, value, base64.RawStdEncoding.EncodeToString([]byte(value)))
			}
		}
	}
	slices.SortFunc(forms, func(a, b string) int { return len(b) - len(a) }) // one secret may be the start of another
	var pairs []string
	for _, form := range forms {
		pairs = append(pairs, form, removed)
	}
	return redactor{strings.NewReplacer(pairs...)}
}

func (r redactor) redact(text string) string {
	text = applyRules(textRules, r.known.Replace(text))
	var out strings.Builder
	out.Grow(len(text))
	for line := range strings.Lines(text) {
		lower := strings.ToLower(line)
		if slices.ContainsFunc(lineWords, func(word string) bool { return strings.Contains(lower, word) }) {
			line = applyRules(lineRules, line)
		}
		writeWithoutKeys(&out, line)
	}
	return out.String()
}

func applyRules(rules []rule, text string) string {
	for _, r := range rules {
		text = r.pattern.ReplaceAllString(text, r.replacement)
	}
	return text
}

// writeWithoutKeys copies a line, except for the runs of base64 characters that look like keys.
func writeWithoutKeys(out *strings.Builder, line string) {
	for line != "" {
		end := 0
		for end < len(line) && (isBase64(line[end]) || strings.HasPrefix(line[end:], `\/`)) { // Ceph's JSON escapes slashes
			end++
		}
		if looksLikeKey(line[:end]) {
			out.WriteString(removed)
			line = strings.TrimLeft(line[end:], "=")
			continue
		}
		if strings.HasPrefix(line[end:], `\`) { // the character after a backslash is part of the escape sequence
			end++
		}
		end = min(end+1, len(line))
		out.WriteString(line[:end])
		line = line[end:]
	}
}

func isBase64(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '+' || c == '/'
}

var (
	// cephxKey matches a cephx key, which starts with its type (1 or 2) as a 16-bit little-endian number.
	cephxKey = regexp.MustCompile(`A[Qg][A-D].{35}`)
	// generatedText matches the output of crypto/rand.Text, which is used for passphrases and the secrets of join tokens.
	generatedText = regexp.MustCompile(`^(?:[A-Z2-7]{26})+$`)
)

// looksLikeKey reports whether a word looks like random base64. Paths, hexadecimal digests and CamelCase names are ruled out because they
// have few upper-case letters, and serial numbers because they have no lower-case letters.
func looksLikeKey(word string) bool {
	const shortestGenerated, shortestBase64 = 26, 32
	if len(word) < shortestGenerated {
		return false
	}
	upper, lower, digits := 0, 0, 0
	for _, c := range []byte(word) {
		switch {
		case 'A' <= c && c <= 'Z':
			upper++
		case 'a' <= c && c <= 'z':
			lower++
		case '0' <= c && c <= '9':
			digits++
		}
	}
	random := lower > 0 && (4*upper >= len(word) || 8*upper >= len(word) && digits > 0)
	return len(word) >= shortestBase64 && random || cephxKey.MatchString(word) || generatedText.MatchString(word)
}
