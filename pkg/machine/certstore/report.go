package certstore

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/tlscert"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// The values of Report.Renewal.
const (
	RenewalDefault   = "default"   // the user has chosen no certificate
	RenewalFiles     = "files"     // another program renews the files
	RenewalManual    = "manual"    // ACME; the user creates the record
	RenewalAutomatic = "automatic" // ACME; the supervisor calls a hook or webhook
)

// Report describes a service's certificate. It contains no secret.
type Report struct {
	Service Service `json:"service"`
	Renewal string  `json:"renewal"`
	Source
	Directory   string      `json:"acme_directory,omitempty"`
	Names       []string    `json:"names,omitempty"`
	Issuer      string      `json:"issuer,omitempty"`
	Fingerprint string      `json:"sha256,omitempty"`
	Expires     time.Time   `json:"expires,omitzero"`
	RenewAt     time.Time   `json:"renew_at,omitzero"`
	OpenOrders  []OpenOrder `json:"open_orders,omitempty"`
	Problem     string      `json:"problem,omitempty"`
	Action      string      `json:"action,omitempty"`
	// NotServed explains why a stored certificate is not in use. That is not a health problem.
	NotServed string `json:"not_served,omitempty"`
}

// OpenOrder describes a certificate order whose command has not finished.
type OpenOrder struct {
	Name string `json:"name"`
	For  string `json:"for"` // the service that the order is for, or Both
}

// Report describes a service's certificate. The command function formats a holdfast command line for the next step.
func (s Store) Report(service Service, now time.Time, command func(words ...string) string) Report {
	r := Report{Service: service, Renewal: RenewalDefault, OpenOrders: s.openOrders(service)}
	source, served, err := s.source(service)
	if err == nil && source == (Source{}) {
		return r
	}
	r.Source, r.Renewal, r.NotServed = source, RenewalFiles, s.whyNotServed(service, command)
	var last failure
	if source.Name != "" {
		var settings acme.Settings
		err = readJSON(s.acmePath(source.Name, settingsName), &settings)
		_ = readJSON(s.acmePath(source.Name, failureName), &last) // the expiry is reported even if this file is unreadable
		r.Renewal, r.Directory = RenewalManual, settings.Directory
		if settings.Unattended() {
			r.Renewal = RenewalAutomatic
		}
	}
	var pair *tlscert.Pair
	if err == nil {
		pair, err = tlscert.Read(served, "")
	}
	if err != nil {
		r.Problem = fmt.Sprintf("the certificate of %s cannot be read: %v", service.Title(), err)
		r.Action = fmt.Sprintf("repair the file, or remove the certificate with `%s` and install it again",
			command("ui", "certificate", "--remove", "--for", string(service)))
		return r
	}
	r.describe(pair.Leaf)
	problem := fmt.Sprintf("the certificate of %s (%s) %s", service.Title(), slices.Concat(r.Names, []string{"no name"})[0],
		tlscert.DescribeExpiry(pair.Leaf, now))
	_, unusable := s.Load(service, source, now)
	switch {
	case last.Error != "":
		r.Problem = problem + ", and its renewal failed: " + last.Error
	case unusable != nil && pair.ValidAt(now):
		r.Problem = problem + ", and the new certificate is unusable: " + unusable.Error()
	case now.After(tlscert.WarnAt(pair.Leaf)), r.Renewal == RenewalManual && now.After(r.RenewAt):
		r.Problem = problem
	default:
		return r
	}
	r.Action = r.nextStep(command)
	return r
}

// whyNotServed returns why a service's settings do not use a certificate, or "".
func (s Store) whyNotServed(service Service, command func(words ...string) string) string {
	if service == S3 {
		if g, err := s.Gateway(); err == nil && g.Off {
			return fmt.Sprintf("the S3 gateway is off: start it with `%s`", command("up", "--s3"))
		}
		return ""
	}
	expose := command("ui", "--listen", "0.0.0.0:8470")
	switch settings, err := model.ReadPageSettings(s.DataDir); {
	case err != nil:
	case !settings.On:
		return fmt.Sprintf("the web page is off: `%s` starts it with TLS", expose)
	case !settings.UsesTLS():
		return fmt.Sprintf("the web page listens on loopback, where it uses no TLS: run `%s`", expose)
	}
	return ""
}

func (r *Report) describe(leaf *x509.Certificate) {
	r.Names, r.Issuer, r.Expires = namesOf(leaf), leaf.Issuer.String(), leaf.NotAfter
	r.Fingerprint = model.Fingerprint(leaf.Raw)
	if r.Name != "" {
		r.RenewAt = tlscert.RenewAt(leaf)
	}
}

func (r *Report) nextStep(command func(words ...string) string) string {
	again := command("ui", "certificate", r.Name, "--for", string(r.Service))
	switch r.Renewal {
	case RenewalManual:
		return fmt.Sprintf("run `%s`, and create the TXT record that it prints", again)
	case RenewalAutomatic:
		return fmt.Sprintf("fix the cause if one is shown; renewal is retried within an hour, or run `%s` to retry now", again)
	}
	return fmt.Sprintf("renew or repair %s (with certbot: `certbot renew`); Holdfast loads the new files automatically", r.CertFile)
}

func (s Store) openOrders(service Service) (orders []OpenOrder) {
	for _, name := range s.acmeNames() {
		var open requested
		if readJSON(s.acmePath(name, requestedName), &open) == nil && slices.Contains(open.Services, service) {
			order := OpenOrder{Name: name, For: string(service)}
			if len(open.Services) > 1 {
				order.For = Both
			}
			orders = append(orders, order)
		}
	}
	return orders
}

func namesOf(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}
