package certstore

import (
	"context"
	"errors"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/tlscert"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme"
)

// The files that are stored for each host name, in acme/NAME.
const (
	issuedName    = "tls.pem"
	settingsName  = "settings.json"  // the settings that obtained tls.pem; renewals use them
	requestedName = "requested.json" // describes a command that has not finished
	failureName   = "failure.json"   // describes the last renewal, if it failed
)

// RecordTimeout is how long the name servers may take to serve a record that a hook or webhook has created.
const RecordTimeout = 30 * time.Minute

type requested struct {
	Settings acme.Settings `json:"settings"`
	Services []Service     `json:"services"`
}

type failure struct {
	At    time.Time `json:"at"`
	Error string    `json:"error"`
}

func (s Store) acmePath(name, file string) string { return s.path("acme", name, file) }

// acmeNames lists the names with a certificate or an order.
func (s Store) acmeNames() (names []string) {
	entries, _ := os.ReadDir(s.path("acme")) // the directory is usually missing
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// Settings returns the ACME settings for a host name. It prefers the settings of an unfinished order, then those of the current
// certificate, then the defaults.
func (s Store) Settings(name string) (acme.Settings, error) {
	var open requested
	if err := readJSON(s.acmePath(name, requestedName), &open); err != nil || open.Services != nil {
		return open.Settings, err
	}
	settings := acme.Settings{Directory: acme.LetsEncrypt}
	err := readJSON(s.acmePath(name, settingsName), &settings)
	return settings, err
}

// IsCurrent reports whether a name has a certificate that was obtained with these settings and is not due for renewal.
func (s Store) IsCurrent(name string, settings acme.Settings, now time.Time) bool {
	pair, err := tlscert.Read(s.acmePath(name, issuedName), "")
	return err == nil && now.Before(tlscert.RenewAt(pair.Leaf)) && s.isProven(name, settings)
}

func (s Store) isProven(name string, settings acme.Settings) bool {
	var proven acme.Settings
	return readJSON(s.acmePath(name, settingsName), &proven) == nil && reflect.DeepEqual(proven, settings)
}

// Obtain orders a certificate, and then switches the services to it, as Use does. Until then the services keep their current certificates,
// and renewals use the previous settings. A current certificate is reused unless renew is set. Obtain sets the request's Dir, Save and
// TestPublisher.
func (s Store) Obtain(ctx context.Context, services []Service, r acme.Request, renew bool) error {
	if err := r.Settings.Check(); err != nil {
		return err
	}
	marker, err := s.lock(true) // creates the marker that Exists checks
	if err != nil {
		return err
	}
	marker.Close()
	lock, err := s.lock(false, "acme", r.Name)
	if err != nil {
		return err
	}
	defer lock.Close()
	if renew || !s.IsCurrent(r.Name, r.Settings, time.Now()) {
		if err := writeJSON(s.acmePath(r.Name, requestedName), requested{r.Settings, services}); err != nil {
			return err
		}
		r.TestPublisher = !s.isProven(r.Name, r.Settings)
		if err := s.order(ctx, r); err != nil {
			return err
		}
	}
	if err := s.Use(services, Source{Name: r.Name}, time.Now()); err != nil {
		return err
	}
	return removeFiles(s.acmePath(r.Name, requestedName))
}

// order orders a certificate. The caller must hold the lock for the host name.
func (s Store) order(ctx context.Context, r acme.Request) error {
	r.Dir = s.acmePath(r.Name, "")
	r.Save = func(text []byte) error {
		pair, err := tlscert.Parse(text, text)
		if err == nil {
			err = pair.Leaf.VerifyHostname(r.Name)
		}
		if err != nil {
			return fault.New(fault.Invalid, "the CA returned an unusable certificate for %s: %w", r.Name, err)
		}
		if err := durable.WriteFile(s.acmePath(r.Name, issuedName), text, 0o600); err != nil {
			return err
		}
		return errors.Join(writeJSON(s.acmePath(r.Name, settingsName), r.Settings), removeFiles(s.acmePath(r.Name, failureName)))
	}
	return acme.Obtain(ctx, r)
}

// Renew renews a service's ACME certificate if it is due and has a hook or webhook. It may be called often: it records a failure for
// Report, and waits before the next attempt. Follow then updates the service's copy.
func (s Store) Renew(ctx context.Context, service Service, runner command.Runner, progress func(string), now time.Time) error {
	source, _, err := s.source(service)
	if err != nil || source.Name == "" {
		return err
	}
	lock, err := s.lock(false, "acme", source.Name)
	if errors.Is(err, fault.Busy) { // the user is already ordering a certificate for this name
		return nil
	} else if err != nil {
		return err
	}
	defer lock.Close()
	var settings acme.Settings
	if err := readJSON(s.acmePath(source.Name, settingsName), &settings); err != nil || !settings.Unattended() || !s.isDue(source.Name, now) {
		return err
	}
	start := time.Now()
	err = s.order(ctx, acme.Request{
		Name: source.Name, Settings: settings, Runner: runner, Timeout: RecordTimeout, Progress: progress,
		Agree: func(terms string) error {
			return fault.New(fault.Precondition,
				"the ACME account no longer exists at the CA; to create a new one, you must agree to the terms of service at %s", terms)
		},
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, writeJSON(s.acmePath(source.Name, failureName), failure{At: now.Add(time.Since(start)), Error: err.Error()}))
}

// isDue reports whether a renewal should be attempted now. A failed renewal is retried hourly, which is within Let's Encrypt's
// limit of failed validations. Very short-lived certificates are retried sooner.
func (s Store) isDue(name string, now time.Time) bool {
	retry := time.Hour
	if pair, err := tlscert.Read(s.acmePath(name, issuedName), ""); err == nil { // a lost certificate is due for renewal
		if now.Before(tlscert.RenewAt(pair.Leaf)) {
			return false
		}
		retry = min(retry, max(time.Minute, pair.Leaf.NotAfter.Sub(pair.Leaf.NotBefore)/100))
	}
	var last failure
	_ = readJSON(s.acmePath(name, failureName), &last) // a damaged record must not prevent renewals
	return now.Sub(last.At).Abs() >= retry             // Abs is needed because the clock may have been set back
}

// prune deletes the files of the host names that no service uses and no process has locked. The caller must hold the store's lock.
func (s Store) prune(withOpenOrders bool) error {
	var used []string
	for _, service := range Services() {
		var source Source
		if readJSON(s.sourceFile(service), &source) != nil {
			return nil // delete nothing: the damaged file may refer to any name; Report shows the error
		}
		used = append(used, source.Name)
	}
	for _, name := range s.acmeNames() {
		if _, err := os.Stat(s.acmePath(name, requestedName)); slices.Contains(used, name) || err == nil && !withOpenOrders {
			continue
		}
		lock, err := s.lock(false, "acme", name)
		if err != nil {
			continue
		}
		if err := errors.Join(os.RemoveAll(s.acmePath(name, "")), lock.Close()); err != nil {
			return wrapFileError(err)
		}
	}
	return nil
}
