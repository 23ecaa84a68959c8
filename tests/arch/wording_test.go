package arch

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// expecting matches the functions to which system tests pass a phrase that they expect in Holdfast's output.
var expecting = regexp.MustCompile(`^(Contains|HasPrefix|HasSuffix|refused|assertRefused|fails|prints|proposed|reports|consent|` +
	`await(Health|Event|Warning|Waits|Taken|PluginStatus))$`)

// composedPhrases lists the expected phrases that are not in one message: Holdfast joins them from several, or another program prints them.
var composedPhrases = []string{
	"and editor lacks the permission", "certificate signed by unknown authority", "holdfast disks list --node m2 --all",
	"holds the bucket shop-", "host node-c into rack r1", "it was taken from this machine", "last backup a moment ago", "osd.3 is on m2",
	"No such file", "shared to usb", "the size is right", "deletes 1 backup on target usb that", "back up volume short",
	"volume data is empty",
}

// A system test sometimes needs a phrase to tell one refusal from another. This test reports a rewording at once, and not in a slow run.
func TestPhrasesThatSystemTestsExpectAreInAMessage(t *testing.T) {
	var messages [][]string
	isProduct := func(path string) bool {
		return !strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(path, "tests/")
	}
	eachFile(t, isProduct, func(_ *token.FileSet, file *ast.File) { messages = append(messages, messagesOf(file)...) })
	var composed []string
	isSystemTest := func(path string) bool {
		return strings.HasPrefix(path, "tests/") && !strings.HasPrefix(path, "tests/arch/") && !strings.HasPrefix(path, "tests/run/")
	}
	eachFile(t, isSystemTest, func(files *token.FileSet, file *ast.File) {
		for _, literal := range expectedLiterals(file) {
			text, _ := strconv.Unquote(literal.Value)
			for _, phrase := range clauseEnds.Split(text, -1) { // errors wrap each other, so each clause may be another message's
				switch words := wordsOf(phrase); {
				case !prose.MatchString(phrase), slices.ContainsFunc(messages, func(m []string) bool { return hasPhrase(m, words) }):
				case slices.Contains(composedPhrases, phrase):
					composed = append(composed, phrase)
				default:
					t.Errorf("%s: no message contains %q: expect a code, a JSON field or the new words", files.Position(literal.Pos()), phrase)
				}
			}
		}
	})
	for _, phrase := range composedPhrases {
		if !slices.Contains(composed, phrase) {
			t.Errorf("composedPhrases does not need %q", phrase)
		}
	}
}

func TestTheCheckOfPhrasesFindsARewording(t *testing.T) {
	message := wordsOf("create: pool %s already exists; use `pool set`")
	for phrase, want := range map[string]bool{
		"pool vms already exists": true, "exists; use": true, "pool vms exists already": false, "vms is there": false, "is vms": false,
	} {
		if hasPhrase(message, wordsOf(phrase)) != want {
			t.Errorf("%q: want %t", phrase, want)
		}
	}
}

var (
	clauseEnds = regexp.MustCompile(` ?(?:[:;,()` + "`" + `]|\.\*) ?`)
	prose      = regexp.MustCompile(`(^| )[A-Za-z]+ [a-z]+ [a-z]+`)
	wordRuns   = regexp.MustCompile(`[\w` + value + program + `]+(?:[./-][\w` + value + `]+)*`)
)

// wordsOf returns the words of a text, without punctuation. A word that contains a format verb contains the placeholder for values.
func wordsOf(text string) []string {
	return wordRuns.FindAllString(formatVerb.ReplaceAllString(text, value), -1)
}

// hasPhrase reports whether a message contains the words of a phrase. Values may stand for less than half of them.
func hasPhrase(message, phrase []string) bool {
	for ; len(message) >= len(phrase); message = message[1:] {
		same, values := 0, 0
		for i, word := range phrase {
			if message[i] == word {
				same++
				continue
			}
			if !strings.ContainsAny(message[i], value+program) {
				break
			}
			values++
		}
		if same+values == len(phrase) && same > values {
			return true
		}
	}
	return false
}

// messagesOf returns the words of each string and each sum of strings in a file.
func messagesOf(file *ast.File) (messages [][]string) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node.(type) {
		case *ast.BasicLit, *ast.BinaryExpr:
			var m message
			m.addSum(node.(ast.Expr))
			if words := wordsOf(m.text); len(words) > 2 {
				messages = append(messages, words)
			}
		}
		return true
	})
	return messages
}

// expectedLiterals returns the strings in the arguments of the expecting functions.
func expectedLiterals(file *ast.File) (found []*ast.BasicLit) {
	ast.Inspect(file, func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			return true
		}
		name, _ := call.Fun.(*ast.Ident)
		if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
			name = selector.Sel
		}
		if name == nil || !expecting.MatchString(name.Name) {
			return true
		}
		ast.Inspect(call, func(inner ast.Node) bool {
			if literal, ok := inner.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				found = append(found, literal)
			}
			_, nested := inner.(*ast.CallExpr)
			return !nested || inner == node
		})
		return true
	})
	return found
}
