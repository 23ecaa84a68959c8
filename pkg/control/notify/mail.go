package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/textproto"
	"regexp"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

const implicitTLSPort = 465

func sendMail(ctx context.Context, t Target, m Message) error {
	host, port, err := t.mailServer()
	if err != nil {
		return err
	}
	config, err := t.tlsConfig(host)
	if err != nil {
		return err
	}
	letter, err := composeMail(t, m)
	if err != nil {
		return err
	}
	// The library does not close the connection after most errors, so this function owns the connection.
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", t.Server)
	if err != nil {
		return fmt.Errorf("connect to the mail server: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	stream, policy := conn, mail.TLSMandatory
	switch {
	case t.TLS == NoTLS && !jsonrpc.IsLocal(conn.RemoteAddr().String()):
		return fmt.Errorf("%s is not on loopback, so the mail needs TLS", t.Server)
	case t.TLS == NoTLS:
		policy = mail.NoTLS
	case t.TLS == ImplicitTLS || t.TLS == "" && port == implicitTLSPort:
		stream, policy = tls.Client(conn, config), mail.NoTLS // no STARTTLS inside of TLS
	}
	options := []mail.Option{
		mail.WithHELO(helloName(MachineName(), conn.LocalAddr())),
		mail.WithPort(port), mail.WithTLSPolicy(policy), mail.WithTLSConfig(config), mail.WithTimeout(sendTimeout),
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return stream, nil }),
	}
	if t.Username != "" {
		options = append(options, mail.WithSMTPAuthCustom(&passwordAuth{target: t}))
	}
	client, err := mail.NewClient(host, options...)
	if err != nil {
		return fmt.Errorf("set up the mail client: %w", err)
	}
	session, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return fmt.Errorf("start an SMTP session with %s: %w", t.Server, err)
	}
	if err := transfer(session, letter, m.OnlyTo); err != nil {
		return fmt.Errorf("send mail through %s: %w", t.Server, err)
	}
	_ = client.CloseWithSMTPClient(session) // the server has accepted the mail, so an error must not cause a second delivery
	return nil
}

// helloName returns the name for EHLO, which must be fully qualified or an address literal (RFC 5321, 2.3.5 and 4.1.3).
func helloName(host string, local net.Addr) string {
	address, err := netip.ParseAddrPort(local.String())
	switch ip := address.Addr().Unmap().WithZone(""); {
	case err != nil || fullName.MatchString(host):
		return host
	case ip.Is6():
		return "[IPv6:" + ip.String() + "]"
	default:
		return "[" + ip.String() + "]"
	}
}

var fullName = regexp.MustCompile(`^([A-Za-z0-9-]+\.)+[A-Za-z][A-Za-z0-9-]*$`)

// transfer sends a mail to the recipients that the server accepts. The library's own function sends nothing if one is refused. onlyTo
// replaces the recipients if the others already have the mail.
func transfer(session *smtp.Client, letter *mail.Msg, onlyTo []string) error {
	from, senderErr := letter.GetSender(false)
	recipients, err := letter.GetRecipients()
	if err = errors.Join(senderErr, err); err != nil {
		return err
	}
	if err := session.Mail(from); err != nil {
		return fmt.Errorf("the server refused the sender: %w", err)
	}
	if len(onlyTo) > 0 {
		recipients = slices.DeleteFunc(recipients, func(to string) bool { return !slices.Contains(onlyTo, to) })
	}
	var refused, deferred []string
	for _, to := range recipients {
		err := session.Rcpt(to)
		if response, isResponse := errors.AsType[*textproto.Error](err); isResponse {
			refused = append(refused, fmt.Sprintf("%s (%v)", to, err))
			if response.Code/100 == 4 {
				deferred = append(deferred, to)
			}
		} else if err != nil {
			return err
		}
	}
	refusal := fmt.Errorf("the server refused %s", strings.Join(refused, ", "))
	partial := partialDelivery{
		error: fmt.Errorf("the mail was sent to the other recipients, but %w", refusal), deferred: deferred, lost: len(refused) > len(deferred),
	}
	switch {
	case len(recipients) == 0: // the target no longer has the deferred recipients
		return nil
	case len(refused) == len(recipients) && len(onlyTo) > 0:
		return partial
	case len(refused) == len(recipients):
		return refusal
	}
	body, err := session.Data()
	if err != nil {
		return err
	}
	if _, err := letter.WriteTo(body); err != nil {
		return err // without Close, the server discards the incomplete mail
	}
	if err := body.Close(); err != nil || len(refused) == 0 {
		return err
	}
	return partial
}

func composeMail(t Target, m Message) (*mail.Msg, error) {
	letter := mail.NewMsg(mail.WithNoDefaultUserAgent())
	if err := errors.Join(letter.From(t.From), letter.To(t.To...)); err != nil {
		return nil, fmt.Errorf("address the mail: %w", err)
	}
	if len(m.OnlyTo) > 0 {
		m.Title = "(delayed) " + m.Title
		m.Details = append(slices.Clip(m.Details), "Your mail server deferred this message. Newer messages may have arrived before it.")
	}
	letter.Subject(m.headerSubject())
	letter.SetDateWithValue(m.Time)
	letter.SetMessageIDWithValue(m.ID + "." + t.Name + "@holdfast.invalid")
	letter.SetGenHeader("Auto-Submitted", "auto-generated") // suppresses vacation replies (RFC 3834)
	letter.SetBodyString(mail.TypeTextPlain, m.body())
	return letter, nil
}

// passwordAuth logs in with PLAIN, or with LOGIN if the server offers only that. The library's own discovery cannot be used, because it
// treats any connection that it did not dial itself as unencrypted.
type passwordAuth struct {
	smtp.Auth

	target Target
}

func (a *passwordAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	switch user, password := a.target.Username, a.target.Password.Reveal(); {
	case slices.Contains(server.Auth, "PLAIN"):
		a.Auth = smtp.PlainAuth("", user, password, server.Name, false)
	case slices.Contains(server.Auth, "LOGIN"):
		a.Auth = smtp.LoginAuth(user, password, server.Name, false)
	default:
		return "", nil, errors.New("the server offers neither AUTH PLAIN nor AUTH LOGIN: if it needs no login, omit the username")
	}
	return a.Auth.Start(server)
}
