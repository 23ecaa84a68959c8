package smbfiles

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// SMB clients see each character that Windows forbids as a similar one.
//
// Samba's option "fruit:encoding = native" would use the private characters from U+F001 on instead. Linux and macOS send those for the
// forbidden ones, so volumes already contain them, and Samba would hide such files. For the same reason, these are not the full-width
// forms, which East Asian keyboards and download tools produce.
const (
	forbidden  = `"*:<>?\|`
	lookalikes = "\u02ba\u204e\u205a\u02c2\u02c3\u203d\u29f5\u23d0"

	// Control characters become private characters from here on.
	controlBase = 0xf7e0
)

// Mappings returns the value of Samba's option catia:mappings. With it, Samba ends the list of a folder at the first name that is not
// UTF-8, without an error.
func Mappings() string {
	var pairs []string
	for i, shown := range []rune(lookalikes) {
		pairs = append(pairs, fmt.Sprintf("%#x:%#x", forbidden[i], shown))
	}
	for c := 1; c < ' '; c++ {
		pairs = append(pairs, fmt.Sprintf("%#x:%#x", c, controlBase+c))
	}
	return strings.Join(pairs, ",")
}

// deviceName matches the names that Samba reserves for the devices of DOS.
var deviceName = regexp.MustCompile(`^(?i:aux|con|nul|prn|com[1-4]|lpt[1-3])(\.|$)`)

// NameProblem is the reason why SMB clients do not see a file under its name.
type NameProblem string

// The problems. Each continues the words "its name".
const (
	NotUTF8  NameProblem = "is not UTF-8, so SMB clients do not see it, and see all names with characters that Windows forbids as AB3XYZ~1"
	Hidden   NameProblem = "contains a character that stands for a forbidden one, so SMB clients cannot open it"
	Replaced NameProblem = "ends with a dot or a space, or is reserved by Windows, so SMB clients see a name like AB3XYZ~1"
)

// problemOf returns "" for a name that clients recognize.
func problemOf(name string) NameProblem {
	isSubstitute := func(r rune) bool {
		return r > controlBase && r < controlBase+' ' || strings.ContainsRune(lookalikes, r)
	}
	switch {
	case !utf8.ValidString(name):
		return NotUTF8
	case strings.ContainsFunc(name, isSubstitute):
		return Hidden
	case strings.HasSuffix(name, ".") || strings.HasSuffix(name, " ") || deviceName.MatchString(name):
		return Replaced
	}
	return ""
}
