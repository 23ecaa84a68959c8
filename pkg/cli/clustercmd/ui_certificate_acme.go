package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore/acme"
)

// acmeOptions are the flags of `holdfast ui certificate NAME`.
type acmeOptions struct {
	flags                *pflag.FlagSet
	given                acme.Settings
	agree, renew, noWait bool
}

func (a *acmeOptions) newFlags() *pflag.FlagSet {
	f, s := pflag.NewFlagSet("acme", pflag.ContinueOnError), &a.given
	f.StringVar(&s.Hook, "hook", "", "`program` that creates the TXT record from $CERTBOT_DOMAIN and $CERTBOT_VALIDATION")
	f.StringVar(&s.CleanupHook, "cleanup-hook", "", "`program` that deletes the DNS TXT record; it also gets $CERTBOT_AUTH_OUTPUT")
	f.StringVar(&s.Webhook, "webhook", "",
		"`URL` of a webhook that creates (URL/present) and deletes (URL/cleanup) the DNS TXT record, compatible with lego's httpreq")
	f.StringVar(&s.CredentialsFile, "webhook-credentials", "", "`file` with USER:PASSWORD for the webhook")
	f.StringVar(&s.Directory, "acme-directory", "", "`URL` of the CA's ACME directory (default: Let's Encrypt)")
	f.StringVar(&s.CAFile, "acme-ca", "", "PEM `file` with a private CA to trust for the ACME server and the webhook")
	f.StringVar(&s.Email, "email", "", "contact email `address` for a new ACME account")
	f.StringVar(&s.Resolver, "resolver", "", "`IP[:PORT]` of the resolver that finds the zone's name servers (default: /etc/resolv.conf)")
	f.StringSliceVar(&s.NameServers, "name-server", nil,
		"`IP[:PORT]` of a DNS server to check for the TXT record, instead of the zone's name servers; can be repeated")
	f.BoolVar(&a.agree, "agree-tos", false, "agree to the CA's terms of service without a prompt")
	f.BoolVar(&a.renew, "renew", false, "order a new certificate even if the current one is not due for renewal")
	f.BoolVar(&a.noWait, "no-wait", false,
		"if the DNS TXT record does not exist yet, print it and exit instead of waiting; repeat the command after you create it")
	a.flags = f
	return f
}

// firstGiven returns the name of an ACME flag on the command line, or "".
func (a *acmeOptions) firstGiven() (name string) {
	a.flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed && name == "" {
			name = f.Name
		}
	})
	return name
}

// applyTo returns the remembered settings with the given flags applied. An empty value resets a setting.
func (a *acmeOptions) applyTo(s acme.Settings) (acme.Settings, error) {
	if a.flags.Changed("hook") {
		s.Webhook, s.CredentialsFile = "", ""
	}
	if a.flags.Changed("webhook") && a.given.Webhook != s.Webhook { // another server must not get the password
		s.CredentialsFile = ""
	}
	if a.flags.Changed("webhook") || a.flags.Changed("hook") && a.given.Hook != s.Hook {
		s.Hook, s.CleanupHook = "", ""
	}
	for name, field := range map[string]*string{
		"hook": &s.Hook, "cleanup-hook": &s.CleanupHook, "webhook": &s.Webhook, "webhook-credentials": &s.CredentialsFile,
		"acme-directory": &s.Directory, "acme-ca": &s.CAFile, "email": &s.Email, "resolver": &s.Resolver,
	} {
		if f := a.flags.Lookup(name); f.Changed {
			*field = f.Value.String()
		}
	}
	if a.flags.Changed("name-server") {
		s.NameServers = append([]string(nil), a.given.NameServers...) // nil if empty, to match settings loaded from disk
	}
	if err := makeAbsolute(&s.Hook, &s.CleanupHook, &s.CredentialsFile, &s.CAFile); err != nil {
		return s, err
	}
	return s, s.Check()
}

func (o *certificateOptions) order(cmd *cobra.Command, text string) error {
	name, err := acme.ParseName(text)
	if err != nil {
		return err
	}
	settings, err := o.store.Settings(name)
	if err == nil {
		settings, err = o.acme.applyTo(settings)
	}
	if err != nil {
		return err
	}
	current := !o.acme.renew && o.store.IsCurrent(name, settings, time.Now())
	switch {
	case o.dryRun && current:
		return o.showDryRun(cmd, fmt.Sprintf("would use the current certificate of %s for %s", name, o.titles()))
	case o.dryRun:
		return o.showDryRun(cmd, fmt.Sprintf("would order a certificate for %s (used by %s) from %s", name, o.titles(), settings.Directory))
	case current:
		fmt.Fprintf(cmd.ErrOrStderr(), "The certificate for %s is not due for renewal; --renew orders a new one anyway.\n", name)
	default:
		fmt.Fprintf(cmd.ErrOrStderr(), "Ordering a certificate for %s from %s\n", name, settings.Directory)
	}
	err = o.store.Obtain(cmd.Context(), o.services, o.acme.request(cmd, name, settings), o.acme.renew)
	again := console.Self(cmd) + " " + shell.Join("ui", "certificate", name, "--for", o.target)
	var missing *missingRecordError
	switch {
	case errors.As(err, &missing):
		fmt.Fprintf(cmd.ErrOrStderr(), "next: create the DNS TXT record, then run `%s`\n", again)
		return console.Emit(cmd, map[string]acme.Record{"record": missing.record}, nil, func(w io.Writer) { printRecord(w, missing.record) })
	case err != nil && cmd.Context().Err() != nil:
		return fault.New(fault.Aborted, "interrupted: run `%s` to continue with the same DNS TXT record", again)
	case err != nil:
		return err
	}
	return o.activate(cmd)
}

// missingRecordError stops an ACME order if the DNS record is missing and --no-wait is set.
type missingRecordError struct{ record acme.Record }

func (e *missingRecordError) Error() string { return "create the record " + e.record.String() }

func (a *acmeOptions) request(cmd *cobra.Command, name string, settings acme.Settings) acme.Request {
	r := acme.Request{
		Name: name, Settings: settings, Runner: command.System{},
		Agree:    func(terms string) error { return a.confirmTerms(cmd, terms) },
		Progress: func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) },
		Show: func(record acme.Record) error {
			if a.noWait {
				return &missingRecordError{record}
			}
			printRecord(cmd.ErrOrStderr(), record)
			fmt.Fprintln(cmd.ErrOrStderr(), "You can press Ctrl-C and repeat the command later: the TXT record's value stays the same.")
			return nil
		},
	}
	if settings.Unattended() {
		r.Timeout = certstore.RecordTimeout
	}
	return r
}

func printRecord(w io.Writer, record acme.Record) {
	fmt.Fprintf(w, "\nCreate this record at your DNS provider:\n\n  type:   TXT\n  name:   %s\n  value:  %s\n\n", record.Name, record.Value)
}

func (a *acmeOptions) confirmTerms(cmd *cobra.Command, terms string) error {
	if a.agree || console.AskYes(cmd, fmt.Sprintf("The CA's terms of service: %q\nDo you agree?", terms)) {
		return nil
	}
	return fault.New(fault.Precondition, "the CA requires agreement to its terms of service, %q: repeat the command with --agree-tos", terms)
}
