package model

import (
	"slices"
	"time"
)

// Role determines what a user may do.
type Role string

// The roles.
const (
	Admin  Role = "admin"
	Viewer Role = "viewer" // cannot change anything but the own login
)

// The verbs for accounts, with the fields of Action that they use.
const (
	LogIn Verb = "log-in" // Name, Login

	AddAccount         Verb = "add-account"          // Name, Role, Password
	SetAccountPassword Verb = "set-account-password" // Name, Password
	SetAccountRole     Verb = "set-account-role"     // Name, Role, Seen
	ResetAccountTOTP   Verb = "reset-account-totp"   // Name
	RemoveAccount      Verb = "remove-account"       // Name, Confirmation

	ChangePassword Verb = "change-password" // Name, Login, Password
	StartTOTP      Verb = "start-totp"      // Name, Login
	EnableTOTP     Verb = "enable-totp"     // Name, Login.Code, and Login.Password to replace a second factor
	DisableTOTP    Verb = "disable-totp"    // Name, Login
)

// ManagesAccounts reports whether a verb lets an administrator change any account.
func (v Verb) ManagesAccounts() bool {
	return slices.Contains([]Verb{AddAccount, SetAccountPassword, SetAccountRole, ResetAccountTOTP, RemoveAccount}, v)
}

// ChangesOwnLogin reports whether a verb applies to the account that is logged in, whatever its role. It needs that account's password.
func (v Verb) ChangesOwnLogin() bool {
	return slices.Contains([]Verb{ChangePassword, StartTOTP, EnableTOTP, DisableTOTP}, v)
}

// Account is a user of the page who logs in with a password.
type Account struct {
	Name string `json:"name"`
	Role Role   `json:"role"`
	// Stamp is part of each login, and is replaced to end them. It is not secret: a login also needs the signed cookie.
	Stamp   string    `json:"stamp"`
	Changed time.Time `json:"changed"`
	TOTP    bool      `json:"totp"`
	// RecoveryCodes counts the unused codes.
	RecoveryCodes int `json:"recovery_codes"`
}

// Account returns the account with the given name.
func (o *Overview) Account(name string) (Account, bool) {
	if i := slices.IndexFunc(o.Accounts, func(a Account) bool { return a.Name == name }); i >= 0 {
		return o.Accounts[i], true
	}
	return Account{}, false
}

// Login proves that a user owns an account.
type Login struct {
	Password Secret `json:"password,omitempty"`
	Code     Secret `json:"code,omitempty"`   // from an authenticator, or a recovery code
	Client   string `json:"client,omitempty"` // the browser's address, for the log
}

// Enrolment is the secret for an authenticator app.
type Enrolment struct {
	Secret Secret `json:"secret"`
	QRCode Secret `json:"qr_code"` // a PNG file in base64
}

// EnrolmentLife is how long an Enrolment can be confirmed.
const EnrolmentLife = 15 * time.Minute

// MinPasswordLength is in characters.
const MinPasswordLength = 12
