package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const sendTimeout = 20 * time.Second

// send delivers one message. Its error is one line without secrets, although a server may repeat them in its response.
func send(ctx context.Context, t Target, m Message) error {
	if t.Err != nil {
		return fault.As(fault.Unavailable, t.Err)
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	deliver := sendWebhook
	if t.Type == Mail {
		deliver = sendMail
	}
	err := deliver(ctx, t, m)
	if err == nil {
		return nil
	}
	text := err.Error()
	for _, secret := range t.Secrets() {
		text = strings.ReplaceAll(text, secret.Reveal(), secret.String())
	}
	clean := fault.New(fault.Unavailable, "%s%s", oneLine(text, maxDetail), hint(ctx, err))
	if partial, ok := errors.AsType[partialDelivery](err); ok {
		partial.error = clean
		return partial
	}
	return clean
}

// partialDelivery is the error of a message that has reached only some of its recipients.
type partialDelivery struct {
	error

	deferred []string // the recipients that the server has refused only temporarily
	lost     bool     // the server has refused a recipient permanently
}

func (p partialDelivery) Unwrap() error { return p.error }

func isPartial(err error) bool { return errors.As(err, new(partialDelivery)) }

// hint returns the likely cause of an error whose own text is unhelpful.
func hint(ctx context.Context, err error) string {
	var untrusted *tls.CertificateVerificationError
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &untrusted):
		return "; check the server's host name, and if it uses a private CA, add that CA certificate to the notification target"
	case errors.As(err, &plain):
		return "; the connection does not start with TLS: check the port number and, for mail, the TLS mode"
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return "; the server did not respond in time: check the port, the firewall and, for mail, the TLS mode"
	}
	return ""
}

func testMessage(name string, site Site) Message {
	return Message{
		Event: Tested, Title: "Test message", Details: []string{"This is a test. Notifications for the target " + name + " will arrive here."},
		Next: "none; `" + site.Command("notify", "list") + "` shows all targets",
	}
}
