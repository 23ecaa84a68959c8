package acme

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// The interval between queries of the name servers starts at the first value, and doubles up to the second.
const minQueryInterval, maxQueryInterval = 250 * time.Millisecond, 10 * time.Second

// authorize proves control of the name, unless the CA still has a valid authorization for it.
func (a *attempt) authorize(ctx context.Context, order *acme.Order) error {
	needsTest := a.TestPublisher && a.Settings.Unattended()
	for _, url := range order.AuthzURLs {
		authorization, err := a.client.GetAuthorization(ctx, url)
		if err != nil {
			return wrapCAError("read the challenge", err)
		}
		if authorization.Status == acme.StatusValid {
			continue
		}
		needsTest = false
		if err := a.solve(ctx, url, authorization.Challenges); err != nil {
			return err
		}
	}
	if !needsTest {
		return nil
	}
	a.Progress("The CA needs no DNS TXT record this time. Creating a test record anyway, because renewals will need one.")
	return a.provideRecord(ctx, rand.Text())
}

func (a *attempt) solve(ctx context.Context, authorization string, challenges []*acme.Challenge) error {
	i := slices.IndexFunc(challenges, func(c *acme.Challenge) bool { return c.Type == "dns-01" })
	if i < 0 {
		return fault.New(fault.Unsupported, "the CA offers no DNS challenge for %s: choose another CA with --acme-directory", a.Name)
	}
	if challenge := challenges[i]; challenge.Status == acme.StatusPending {
		value, err := a.client.DNS01ChallengeRecord(challenge.Token)
		if err != nil {
			return fmt.Errorf("compute the TXT record: %w", err)
		}
		if err := a.provideRecord(ctx, value); err != nil {
			return err
		}
		a.Progress("All name servers have the TXT record. The CA is checking it.")
		if _, err := a.client.Accept(ctx, challenge); err != nil {
			return wrapCAError("start the validation", err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, caTimeout)
	defer cancel()
	_, err := a.client.WaitAuthorization(ctx, authorization)
	if errors.As(err, new(*acme.AuthorizationError)) {
		return fault.New(fault.Denied, "the CA rejected the DNS challenge for %s: %w. Check that the CA sees the same DNS zone as this "+
			"machine, then try again; the TXT record will have a new value", a.Name, err)
	}
	return wrapCAError("wait for the validation", err)
}

// provideRecord has the user, hook or webhook create the TXT record, and returns when every name server serves it. The CA checks only once,
// so its validation must not start earlier.
func (a *attempt) provideRecord(ctx context.Context, value string) error {
	record, zones := Record{Name: recordPrefix + a.Name + ".", Value: value}, newZones(a.Settings)
	target, missing := zones.verify(ctx, record)
	var err error
	switch {
	case a.Settings.Unattended():
		err = a.createRecord(ctx, Record{Name: target, Value: value})
	case missing != nil:
		err = a.Show(Record{Name: target, Value: value})
	}
	if err != nil {
		return err
	}
	start, reported := time.Now(), ""
	for interval := minQueryInterval; missing != nil; interval = min(2*interval, maxQueryInterval) {
		if a.Timeout > 0 && time.Since(start) > a.Timeout {
			return fault.New(fault.Unavailable, "after %s, %w", a.Timeout, missing)
		}
		if ctx.Err() == nil && missing.Error() != reported {
			reported = missing.Error()
			a.Progress("Waiting: " + reported)
		}
		if !wait.For(ctx, interval) {
			return fmt.Errorf("wait for the TXT record: %w", ctx.Err())
		}
		_, missing = zones.verify(ctx, record)
	}
	return nil
}

// createRecord calls the hook or webhook, unless it did so before an interruption: many DNS providers refuse a duplicate.
func (a *attempt) createRecord(ctx context.Context, record Record) error {
	if p := a.stored.Published; p != nil && p.Record == record && p.By.Hook == a.Settings.Hook && p.By.Webhook == a.Settings.Webhook {
		return nil
	}
	if err := a.deleteRecord(ctx); err != nil {
		return err
	}
	a.Progress("Creating " + record.String())
	published, err := a.publish(ctx, record)
	if err != nil {
		return err
	}
	a.stored.Published = published
	return a.saveOrder()
}

// deleteRecord deletes the record that createRecord created, if any. A remaining record is harmless, so a failure is only reported.
func (a *attempt) deleteRecord(ctx context.Context) error {
	p := a.stored.Published
	if p == nil {
		return nil
	}
	if err := a.unpublish(ctx, p); ctx.Err() != nil {
		return fmt.Errorf("delete the TXT record: %w", ctx.Err())
	} else if err != nil {
		a.Progress(fmt.Sprintf("Delete the DNS record %s yourself: %v", p.Record.Name, err))
	}
	a.stored.Published = nil
	return a.saveOrder()
}
