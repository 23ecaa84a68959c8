package accounts

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"image/png"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/totp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	totpPeriod    = 30 // seconds; with six digits and SHA-1, this is what all authenticator apps support
	totpDigits    = 6
	recoveryCodes = 10
	qrPixels      = 240
)

func stepEntry(name string) string       { return name + "/step" }
func usedEntry(name, hash string) string { return name + "/used/" + hash }

// authenticators has the secrets that are not confirmed yet, and the last used step of each account, which the monitors may lack.
type authenticators struct {
	mu      sync.Mutex
	pending map[string]enrolment
	steps   map[string]int64 // by secret
}

type enrolment struct {
	secret, stamp string
	started       time.Time
}

func (a *authenticators) change(do func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pending == nil {
		a.pending, a.steps = map[string]enrolment{}, map[string]int64{}
	}
	do()
}

// normalize removes the spaces and hyphens with which codes are shown.
func normalize(code model.Secret) string {
	return strings.ToUpper(strings.Join(strings.Fields(strings.ReplaceAll(code.Reveal(), "-", " ")), ""))
}

func isRecoveryCode(typed model.Secret) bool { return len(normalize(typed)) != totpDigits }

// stepOf returns the time step of a code, or 0. It tolerates a clock that is one step off.
func stepOf(secret, code string, now time.Time) int64 {
	for step := now.Unix()/totpPeriod + 1; step >= now.Unix()/totpPeriod-1; step-- {
		options := totp.ValidateOpts{Period: totpPeriod, Digits: otp.DigitsSix}
		if valid, _ := totp.ValidateCustom(code, secret, time.Unix(step*totpPeriod, 0), options); valid { // an error means that it is not
			return step
		}
	}
	return 0
}

// hashOfCode needs no slow hash, because a recovery code has 80 random bits.
func hashOfCode(code string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(code))) }

func newRecoveryCodes() (codes []model.Secret, hashes []string) {
	for range recoveryCodes {
		code := rand.Text()[:16]
		codes = append(codes, model.Secret(code[:4]+"-"+code[4:8]+"-"+code[8:12]+"-"+code[12:]))
		hashes = append(hashes, hashOfCode(code))
	}
	return codes, hashes
}

// redeem accepts each code once. Without the monitors, it accepts no recovery code, whose use it could not record.
func (s *Store) redeem(ctx context.Context, name string, r record, typed model.Secret, hasMonitors bool) error {
	code := normalize(typed)
	if isRecoveryCode(typed) {
		hash := hashOfCode(code)
		switch {
		case !slices.Contains(r.Recovery, hash):
			return errWrongLogin()
		case !hasMonitors:
			return fault.New(fault.Unavailable, "a recovery code needs the monitors, which do not respond: use a login link")
		}
		return s.write(ctx, func(all entries) (map[string]string, error) {
			if all[usedEntry(name, hash)] != "" {
				return nil, errUsedCode()
			}
			return map[string]string{usedEntry(name, hash): "used"}, nil
		})
	}
	step := stepOf(r.TOTP, code, s.Now())
	last, _ := strconv.ParseInt(s.last()[stepEntry(name)], 10, 64) // 0 before the first login
	s.authenticators.change(func() {
		last = max(last, s.authenticators.steps[r.TOTP])
		s.authenticators.steps[r.TOTP] = max(step, s.authenticators.steps[r.TOTP])
	})
	if step == 0 {
		return errWrongLogin()
	} else if step <= last {
		return errUsedCode()
	}
	if hasMonitors {
		err := s.write(ctx, func(entries) (map[string]string, error) {
			return map[string]string{stepEntry(name): strconv.FormatInt(step, 10)}, nil
		})
		if err != nil {
			s.Log.Warn("cannot tell the other machines that a code was used", logging.KeyName, name, logging.KeyError, err)
		}
	}
	return nil
}

// startTOTP changes nothing that is stored, so an app that was not set up cannot lock the user out.
func (s *Store) startTOTP(account model.Account) (*model.Enrolment, error) {
	key, err := totp.Generate(totp.GenerateOpts{Issuer: "Holdfast " + s.Machine, AccountName: account.Name})
	if err != nil {
		return nil, fmt.Errorf("create the authenticator's secret: %w", err)
	}
	var file bytes.Buffer
	picture, err := key.Image(qrPixels, qrPixels)
	if err == nil {
		err = png.Encode(&file, picture)
	}
	if err != nil {
		return nil, fmt.Errorf("draw the QR code: %w", err)
	}
	s.authenticators.change(func() { s.authenticators.pending[account.Name] = enrolment{key.Secret(), account.Stamp, s.Now()} })
	return &model.Enrolment{
		Secret: model.Secret(key.Secret()), QRCode: model.Secret(base64.StdEncoding.EncodeToString(file.Bytes())),
	}, nil
}

func (s *Store) enableTOTP(ctx context.Context, name string, code model.Secret) (result model.Result, err error) {
	var e enrolment
	s.authenticators.change(func() { e = s.authenticators.pending[name] })
	step := stepOf(e.secret, normalize(code), s.Now())
	result.Account, err = s.edit(ctx, name, func(r *record) error {
		switch {
		case e.stamp != r.Stamp || s.Now().Sub(e.started).Abs() > model.EnrolmentLife:
			return fault.New(fault.NotFound, "the setup has expired: start it again, and scan the new code")
		case step == 0:
			return fault.New(fault.Denied, "the code is wrong: enter the current one, and check the clocks of the phone and the machine")
		}
		r.TOTP = e.secret
		result.RecoveryCodes, r.Recovery = newRecoveryCodes()
		return nil
	})
	if err != nil {
		return model.Result{}, err
	}
	s.authenticators.change(func() {
		delete(s.authenticators.pending, name)
		s.authenticators.steps[e.secret] = step
	})
	return result, nil
}
