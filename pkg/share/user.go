package share

import (
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/crypto/md4" //nolint:gosec,staticcheck // the protocol prescribes MD4

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// The group of all users, and of the files that they create. The users' IDs follow GID.
const (
	Group = "holdfast-shares"
	GID   = 20000
)

// IsUID reports whether a user may have the ID.
func IsUID(id int) bool { return id > GID && id < math.MaxUint16-1 }

// User can log in to SMB shares. No system account exists for it.
type User struct {
	Name string `json:"name"`
	UID  int    `json:"uid"`
}

var (
	userName = regexp.MustCompile(`^[a-z][a-z0-9._-]{0,31}$`)
	ntHash   = regexp.MustCompile(`^[0-9A-F]{32}$`)
)

const nameRule = "use up to 32 of the characters a-z 0-9 . _ -, and start with a letter"

// CheckUserName returns fault.Invalid unless a user may have the name.
func CheckUserName(name string) error {
	// Samba resolves the names of Windows' built-in groups before those of users, and would admit all their members.
	reserved := []string{
		"root", "nobody", "nogroup", "guest", "none", Group, "everyone", "users", "guests", "administrators", "replicator", "builtin", "network",
		"dialup", "batch", "interactive", "service", "proxy", "self", "restricted", "system", "anonymous", "anonymouslogon",
		"serverlogon", "iusr",
	}
	switch {
	case !userName.MatchString(name):
		return fault.New(fault.Invalid, "%q cannot name a user: "+nameRule, name)
	case slices.Contains(reserved, name):
		return fault.New(fault.Invalid, "the name %q has a special meaning for Samba: choose another one", name)
	}
	return nil
}

// The limits of a password's length, in characters.
const minPassword, maxPassword = 8, 127

// HashPassword returns a password's NT hash (MS-NLMP 3.3.1). The hash is enough to log in, so it is as secret as the password.
func HashPassword(password storage.Secret) (storage.Secret, error) {
	text := password.Reveal()
	if n := utf8.RuneCountInString(text); n < minPassword || n > maxPassword || !utf8.ValidString(text) ||
		strings.ContainsFunc(text, unicode.IsControl) {
		return storage.Secret{}, fault.New(fault.Invalid, "a password is one line of %d to %d characters", minPassword, maxPassword)
	}
	sum := md4.New() //nolint:gosec // the protocol prescribes MD4
	err := binary.Write(sum, binary.LittleEndian, utf16.Encode([]rune(text)))
	return storage.NewSecret(fmt.Sprintf("%X", sum.Sum(nil))), err
}

// IsHash reports whether a text has the form of a result of HashPassword.
func IsHash(text string) bool { return ntHash.MatchString(text) }
