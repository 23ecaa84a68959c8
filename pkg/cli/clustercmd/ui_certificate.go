package clustercmd

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/certstore"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// certificateOptions holds the flags of `holdfast ui certificate`, and the values derived from them.
type certificateOptions struct {
	target         string
	files          certstore.Source
	remove, dryRun bool
	acme           acmeOptions

	store    certstore.Store
	services []certstore.Service
}

func uiCertificateCommand() *cobra.Command {
	var o certificateOptions
	cmd := &cobra.Command{
		Use: "certificate [NAME]", Short: "Show or set the TLS certificate of the web page or the S3 gateway", Args: cobra.MaximumNArgs(1),
		Long: "With NAME, the command orders a certificate from Let's Encrypt or another ACME CA. It prints a TXT record for you to create, " +
			"and waits until all name servers of the zone have it. You can interrupt it: the same command continues with the same record. With " +
			"--hook or --webhook, the record is created for you, and the certificate is renewed automatically. The flags are remembered for each " +
			"NAME.\n\n" +
			"With --cert, Holdfast uses your files, and reloads them when they change. Without arguments, the command shows the current " +
			"certificates. The S3 gateway restarts for each new certificate, which interrupts its requests for a few seconds.",
		Example: "  holdfast ui certificate\n  holdfast ui certificate nas.example.org\n" +
			"  holdfast ui certificate nas.example.org --for both --hook /usr/local/bin/add-txt-record\n" +
			"  holdfast ui certificate --cert fullchain.pem --key privkey.pem\n  holdfast ui certificate --remove --for s3",
		RunE: o.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&o.target, "for", "",
		"`service` whose certificate to show or set: ui (the web page), s3 (the gateway) or both (default: show both, set ui)")
	_ = cmd.RegisterFlagCompletionFunc("for", cobra.FixedCompletions([]string{"ui", "s3", "both"}, cobra.ShellCompDirectiveNoFileComp))
	flags.StringVar(&o.files.CertFile, "cert", "", "PEM `file` with the certificate chain, such as certbot's fullchain.pem")
	flags.StringVar(&o.files.KeyFile, "key", "", "PEM `file` with the private key (default: the key is in the file of --cert)")
	flags.BoolVar(&o.remove, "remove", false,
		"switch back to the default certificate and cancel pending ACME orders; your own files are not deleted")
	flags.BoolVar(&o.dryRun, "dry-run", false, "check the flags and files and show what would change, without contacting any server")
	flags.AddFlagSet(o.acme.newFlags())
	console.AddOutputFlag(cmd)
	return cmd
}

func (o *certificateOptions) run(cmd *cobra.Command, args []string) error {
	change, err := o.parse(cmd, args)
	if err != nil {
		return err
	}
	if o.store.DataDir, err = connect.DataDir(cmd); err != nil {
		return err
	}
	if _, err := config.ReadIdentity(o.store.DataDir); err != nil {
		return err
	}
	if _, err := o.store.PEM(certstore.UI); err != nil { // without read permission, fail instead of showing "default"
		return err
	}
	switch {
	case !change:
		return o.show(cmd)
	case o.remove:
		return o.removeCertificates(cmd)
	}
	if err := o.checkGateway(cmd); err != nil {
		return err
	}
	if len(args) > 0 {
		return o.order(cmd, args[0])
	}
	return o.useFiles(cmd)
}

// parse checks the combination of flags, and reports whether they request a change.
func (o *certificateOptions) parse(cmd *cobra.Command, args []string) (change bool, err error) {
	modes := len(slices.DeleteFunc([]bool{len(args) > 0, cmd.Flags().Changed("cert"), o.remove}, func(given bool) bool { return !given }))
	switch {
	case modes > 1:
		return false, fault.New(fault.Invalid, "NAME, --cert and --remove exclude each other: use only one")
	case o.files.CertFile == "" && (o.files.KeyFile != "" || cmd.Flags().Changed("cert")):
		return false, fault.New(fault.Invalid, "specify the certificate chain file with --cert FILE")
	case len(args) == 0 && o.acme.firstGiven() != "":
		return false, fault.New(fault.Invalid, "--%s only applies when ordering a certificate: pass the host name as an argument",
			o.acme.firstGiven())
	}
	switch {
	case o.target == certstore.Both, o.target == "" && modes == 0:
		o.services = certstore.Services()
	case o.target == "", slices.Contains(certstore.Services(), certstore.Service(o.target)):
		o.target = cmp.Or(o.target, string(certstore.UI))
		o.services = []certstore.Service{certstore.Service(o.target)}
	default:
		return false, fault.New(fault.Invalid, "--for must be ui, s3 or both, not %s", o.target)
	}
	return modes > 0, nil
}

func (o *certificateOptions) titles() string {
	var titles []string
	for _, service := range o.services {
		titles = append(titles, service.Title())
	}
	return strings.Join(titles, " and ")
}

// checkGateway fails early if the S3 gateway cannot use a certificate, before the user creates a DNS record.
func (o *certificateOptions) checkGateway(cmd *cobra.Command) error {
	if !slices.Contains(o.services, certstore.S3) {
		return nil
	}
	g, err := o.store.Gateway()
	if err != nil {
		return err
	}
	status, err := supervisorapi.NewClient(o.store.DataDir).Status(cmd.Context())
	if g.Off || err != nil || status.State != statusapi.StateUp {
		return fault.New(fault.Precondition, "the S3 gateway is not running: start it with `%s up --s3`, then repeat this command",
			console.Self(cmd))
	}
	return nil
}

func (o *certificateOptions) useFiles(cmd *cobra.Command) error {
	if err := makeAbsolute(&o.files.CertFile, &o.files.KeyFile); err != nil {
		return err
	}
	if o.dryRun {
		for _, service := range o.services {
			if _, err := o.store.Load(service, o.files, time.Now()); err != nil {
				return err
			}
		}
		return o.showDryRun(cmd, fmt.Sprintf("would use %s for %s", o.files.CertFile, o.titles()))
	}
	if err := o.store.Use(o.services, o.files, time.Now()); err != nil {
		return err
	}
	return o.activate(cmd)
}

// makeAbsolute makes paths absolute. It leaves symbolic links unresolved, because certbot renews a certificate by changing them.
func makeAbsolute(paths ...*string) (err error) {
	for _, path := range paths {
		if *path == "" {
			continue
		}
		if *path, err = pathid.Abs(*path); err != nil {
			return fmt.Errorf("resolve a relative path: %w", err)
		}
	}
	return nil
}

// activate switches the S3 gateway to the stored copy of the certificate if necessary, and shows the result.
func (o *certificateOptions) activate(cmd *cobra.Command) error {
	if !slices.Contains(o.services, certstore.S3) {
		return o.show(cmd)
	}
	file := o.store.CopyFile(certstore.S3)
	g, err := o.store.Gateway()
	if err != nil {
		return err
	}
	server, _ := pki.ReadServer(file)     // the supervisor reports any error in the file
	access, _ := s3.Load(o.store.DataDir) // holds the chain that the gateway last served
	if g.Certificate != file || !bytes.Equal(server.Chain, access.CA) {
		if err := o.setGateway(cmd, g, file); err != nil {
			return fmt.Errorf("the certificate is stored, but the S3 gateway does not serve it yet: %w; repeat this command", err)
		}
	}
	return o.show(cmd)
}

func (o *certificateOptions) setGateway(cmd *cobra.Command, g certstore.Gateway, certificate string) error {
	if !g.Off {
		fmt.Fprintln(cmd.ErrOrStderr(), "Restarting the S3 gateway.")
	}
	return supervisorapi.NewClient(o.store.DataDir).SetGateway(cmd.Context(), supervisorapi.Gateway{Off: g.Off, Certificate: certificate})
}

func (o *certificateOptions) removeCertificates(cmd *cobra.Command) error {
	if o.dryRun {
		return o.showDryRun(cmd, "would switch "+o.titles()+" back to the default certificate")
	}
	g, err := o.store.Gateway()
	if err != nil {
		return err
	}
	if slices.Contains(o.services, certstore.S3) && g.Certificate != "" { // do this first, so that the gateway never lacks its file
		if err := o.setGateway(cmd, g, supervisorapi.NoCertificate); err != nil {
			return fmt.Errorf("remove the certificate of the S3 gateway: %w", err)
		}
	}
	if err := o.store.Remove(o.services); err != nil {
		return err
	}
	return o.show(cmd)
}

func (o *certificateOptions) showDryRun(cmd *cobra.Command, change string) error {
	return console.Emit(cmd, map[string]string{"dry_run": change}, nil, func(w io.Writer) { fmt.Fprintln(w, change) })
}

func (o *certificateOptions) show(cmd *cobra.Command) error {
	command := func(words ...string) string { return console.Self(cmd) + " " + shell.Join(words...) }
	var reports []certstore.Report
	for _, service := range o.services {
		reports = append(reports, o.store.Report(service, time.Now(), command))
	}
	return console.Emit(cmd, reports, nil, func(w io.Writer) {
		for _, r := range reports {
			printCertificate(w, r, command)
		}
	})
}

func printCertificate(w io.Writer, r certstore.Report, command func(...string) string) {
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(w, "  %-9s %s\n", label+":", text)
		}
	}
	const minutes = "2006-01-02 15:04 MST"
	fmt.Fprintf(w, "Certificate of %s\n", r.Service.Title())
	if !r.Expires.IsZero() {
		line("names", strings.Join(r.Names, ", "))
		line("issuer", r.Issuer)
		line("expires", r.Expires.UTC().Format(minutes))
		line("SHA-256", r.Fingerprint)
	}
	line("source", cmp.Or(r.Directory, r.CertFile, r.Name, "default: a certificate from the cluster's own CA, if TLS is used"))
	line("key", r.KeyFile)
	switch due := r.RenewAt.UTC().Format(minutes); {
	case r.Expires.IsZero():
	case r.Renewal == certstore.RenewalFiles:
		line("renewal", "Holdfast reloads the files when they change")
	case r.Renewal == certstore.RenewalAutomatic:
		line("renewal", "automatic, from "+due)
	case r.Renewal == certstore.RenewalManual:
		line("renewal", "manual, due on "+due+"; `holdfast status` will remind you")
	}
	for _, open := range r.OpenOrders {
		line("order", fmt.Sprintf("the order for %s is not finished: run `%s` to continue it",
			open.Name, command("ui", "certificate", open.Name, "--for", open.For)))
	}
	line("not used", r.NotServed)
	line("problem", r.Problem)
	line("next", r.Action)
}
