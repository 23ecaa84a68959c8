package tlscert

import (
	"crypto/x509"
	"time"
)

// RenewAt returns the time at which a third of a certificate's life is left.
func RenewAt(leaf *x509.Certificate) time.Time {
	return leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / 3)
}

// WarnAt returns the time from which an automatic renewal is overdue. It is later than RenewAt, which is also when certbot and
// cert-manager renew.
func WarnAt(leaf *x509.Certificate) time.Time {
	return leaf.NotAfter.Add(-min(14*24*time.Hour, leaf.NotAfter.Sub(leaf.NotBefore)/6))
}

// DescribeExpiry returns "expires on DATE" or "expired on DATE". The text does not change as time passes, so it triggers no new
// notification.
func DescribeExpiry(leaf *x509.Certificate, now time.Time) string {
	date := leaf.NotAfter.UTC().Format("2006-01-02 15:04 MST")
	if now.After(leaf.NotAfter) {
		return "expired on " + date
	}
	return "expires on " + date
}
