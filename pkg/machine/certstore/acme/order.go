package acme

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// caTimeout limits how long the CA may take to validate a record, or to issue a certificate.
const caTimeout = 5 * time.Minute

// Request describes one certificate. All functions must be set. The caller ensures that only one process uses Dir at a time.
type Request struct {
	Name     string // the host name, as ParseName returns it
	Settings Settings
	Dir      string // an existing private directory for the account's key, the order and the hooks' output
	Runner   command.Runner
	// Timeout limits the wait for the name servers; 0 means no limit.
	Timeout time.Duration
	// TestPublisher makes Obtain run the hook or webhook even if the CA still has a valid authorization and requires no TXT record.
	TestPublisher bool

	// Agree is called with the URL of the CA's terms of service before an account is created. An error refuses them.
	Agree func(terms string) error
	// Show is called with the record that the user must create, if there is no hook or webhook. An error leaves the order open.
	Show func(Record) error
	// Progress receives a line for each step.
	Progress func(text string)
	// Save stores the chain and key, as PEM. The stored order is deleted only after Save has succeeded.
	Save func(text []byte) error
}

// storedOrder is the content of order.json.
type storedOrder struct {
	Directory string       `json:"directory"`
	URL       string       `json:"url"`
	Key       []byte       `json:"key"` // the certificate's key; a certificate issued before an interruption is useless without it
	Published *publication `json:"published,omitempty"`
}

// attempt holds the state of one call of Obtain.
type attempt struct {
	Request
	client *acme.Client
	stored storedOrder
}

// Obtain starts or continues the order, and passes the certificate to Save.
func Obtain(ctx context.Context, r Request) error {
	client, err := r.logIn(ctx)
	if err != nil {
		return err
	}
	a := &attempt{Request: r, client: client}
	order, err := a.openOrder(ctx)
	if err != nil {
		return err
	}
	err = a.authorize(ctx, order)
	if ctx.Err() == nil { // after an interruption, the next call needs the record
		err = errors.Join(err, a.deleteRecord(ctx))
	}
	if err != nil {
		return err
	}
	text, err := a.finalize(ctx)
	if err != nil {
		return err
	}
	if err := r.Save(text); err != nil {
		return err
	}
	if err := os.Remove(a.orderFile()); err != nil {
		return fmt.Errorf("delete the file of the finished certificate order: %w", err)
	}
	return nil
}

func (a *attempt) orderFile() string { return filepath.Join(a.Dir, "order.json") }

func (a *attempt) saveOrder() error {
	text, err := json.Marshal(a.stored)
	if err != nil {
		return fmt.Errorf("encode the order: %w", err)
	}
	return durable.WriteFile(a.orderFile(), text, 0o600)
}

// openOrder returns the stored order if the CA can still complete it, and otherwise a new one.
func (a *attempt) openOrder(ctx context.Context) (*acme.Order, error) {
	text, err := os.ReadFile(a.orderFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the order: %w", err)
	}
	if json.Unmarshal(text, &a.stored) == nil && a.stored.Directory == a.Settings.Directory {
		order, err := a.client.GetOrder(ctx, a.stored.URL)
		switch err = wrapCAError("read the order", err); {
		case err == nil && order.Status != acme.StatusInvalid && (order.Expires.IsZero() || time.Now().Before(order.Expires)):
			return order, nil
		case err != nil && !errors.Is(err, fault.Denied): // keep the order: an outage must not change the TXT value
			return nil, err
		}
		a.Progress("The earlier certificate order has failed or expired. Starting a new order, which needs a new TXT record value.")
	}
	if err := a.deleteRecord(ctx); err != nil {
		return nil, err
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	order, err := a.client.AuthorizeOrder(ctx, acme.DomainIDs(a.Name))
	if err != nil {
		return nil, wrapCAError("order a certificate for "+a.Name, err)
	}
	a.stored = storedOrder{Directory: a.Settings.Directory, URL: order.URI, Key: key}
	return order, a.saveOrder()
}

// finalize has the CA issue the certificate, unless it already has, and returns the chain followed by the key.
func (a *attempt) finalize(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, caTimeout)
	defer cancel()
	order, err := a.client.WaitOrder(ctx, a.stored.URL)
	if err == nil && order.Status == acme.StatusReady {
		order, err = a.submit(ctx, order)
	}
	if err != nil {
		return nil, wrapCAError("finish the order", err)
	}
	chain, err := a.client.FetchCert(ctx, order.CertURL, true)
	if err != nil {
		return nil, wrapCAError("download the certificate", err)
	}
	var text []byte
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return append(text, a.stored.Key...), nil
}

// submit sends the signing request, and returns the valid order.
func (a *attempt) submit(ctx context.Context, order *acme.Order) (*acme.Order, error) {
	key, err := parseKey(a.stored.Key)
	if err != nil {
		return nil, fmt.Errorf("delete the damaged file %s: %w", a.orderFile(), err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{a.Name}}, key)
	if err != nil {
		return nil, fmt.Errorf("create the signing request: %w", err)
	}
	// If the response lacks the optional Location header, CreateOrderCert returns an error although it succeeded. So check the order's status
	// instead.
	_, _, failure := a.client.CreateOrderCert(ctx, order.FinalizeURL, csr, true)
	order, err = a.client.WaitOrder(ctx, a.stored.URL)
	if err == nil && order.Status != acme.StatusValid {
		return nil, errors.Join(failure, fmt.Errorf("the order's status remains %q", order.Status))
	}
	return order, err
}
