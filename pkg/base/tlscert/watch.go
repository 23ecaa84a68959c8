package tlscert

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"time"
)

// Watcher serves the newest usable pair from its files. It is safe for concurrent use, and needs no Close.
type Watcher struct {
	certFile, keyFile string

	mu         sync.Mutex
	chain, key []byte // the text from which pair was parsed
	pair       *Pair
}

// Watch reads a pair, and fails if it is unusable. If keyFile is empty, the key is in certFile.
func Watch(certFile, keyFile string) (*Watcher, error) {
	w := &Watcher{certFile: certFile, keyFile: keyFile}
	if err := w.reload(); err != nil {
		return nil, err
	}
	return w, nil
}

// GetCertificate implements the callback of the same name in tls.Config. It returns the previous pair while the files are missing, half
// written or mismatched, and never fails.
func (w *Watcher) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return &w.current().Certificate, nil
}

// Leaf returns the certificate that GetCertificate would serve now.
func (w *Watcher) Leaf() *x509.Certificate { return w.current().Leaf }

func (w *Watcher) current() *Pair {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.reload() // the previous pair remains
	return w.pair
}

// reload rereads the files. It compares contents rather than timestamps, which is cheap compared to a handshake, and notices
// swapped symbolic links and `cp -p`.
func (w *Watcher) reload() error {
	chain, key, err := readFiles(w.certFile, w.keyFile)
	if err != nil || w.pair != nil && bytes.Equal(chain, w.chain) && bytes.Equal(key, w.key) {
		return err
	}
	pair, err := parseFiles(w.certFile, w.keyFile, chain, key)
	if err != nil {
		return err
	}
	if now := time.Now(); w.pair == nil || pair.ValidAt(now) || !w.pair.ValidAt(now) {
		w.chain, w.key, w.pair = chain, key, pair
	}
	return nil
}
