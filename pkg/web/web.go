// Package web serves Holdfast's web page: HTML and SVG from templates, live updates by server-sent events, and the login.
//
// Invariant: every page and every action works without JavaScript, and data that is not current is never shown as healthy.
//
// It knows the cluster only through model.Backend, and must not import the packages that implement it.
//
// Its subfolders hold that interface with its data (model), the code that both platforms use to implement it (backend), and the accounts.
package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"embed"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

//go:embed templates static locales
var files embed.FS

// Certificate provides the server's current certificate; tlscert.Watcher implements it.
type Certificate interface {
	GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error)
	Leaf() *x509.Certificate
}

// Config holds the settings and dependencies of a Server.
type Config struct {
	Backend model.Backend
	// Key returns the key that signs links and sessions. It is called for each request, so that a new key revokes all sessions.
	Key func() ([]byte, error)
	// ClusterID becomes part of the cookies' names, because browsers send a host's cookies to all of its ports.
	ClusterID   string
	URL         string      // the URL at which browsers reach the page, if it differs from the listener's address
	Proxies     []string    // reverse proxies whose X-Forwarded-For header is trusted
	Certificate Certificate // nil: no TLS, which only a loopback listener may use
	Version     string
	Log         *slog.Logger
	Now         func() time.Time // nil: time.Now
}

// Server is the web page. It implements http.Handler.
type Server struct {
	Config
	public     *url.URL
	proxies    []netip.Prefix
	languages  map[string]*language
	assets     map[string]asset
	feed       *feed
	logins     loginGuard
	feedback   feedbackStore
	enrolments enrolments
	reads      pendingReads
	streams    streamCounter
	regions    regionCache
	handler    http.Handler
}

// New creates a Server. It returns fault.Invalid if the URL or a proxy's address is malformed.
func New(c Config) (*Server, error) {
	if c.Now == nil {
		c.Now = time.Now
	}
	s := &Server{Config: c, feed: newFeed(c.Backend, c.Now), logins: loginGuard{started: c.Now()}}
	var err error
	if s.public, s.proxies, err = model.ParseExposure(c.URL, c.Proxies); err != nil {
		return nil, err
	}
	if s.languages, err = loadLanguages(); err != nil {
		return nil, err
	}
	if s.assets, err = loadAssets(); err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	for name := range pages() {
		mux.HandleFunc("GET /"+pattern(name), s.authenticated(name, s.showPage))
		mux.HandleFunc("POST /"+pattern(name), s.authenticated(name, s.submit))
	}
	mux.HandleFunc("GET /download", s.authenticated("files", s.download(model.TopicFiles)))
	mux.HandleFunc("GET /support", s.authenticated("logs", s.download(model.TopicSupport)))
	mux.HandleFunc("POST /download", s.authenticated("files", s.download(model.TopicFiles)))
	mux.HandleFunc("GET /live", s.live)
	mux.HandleFunc("GET /login", s.showLogin)
	mux.HandleFunc("POST /login", s.login)
	mux.HandleFunc("POST /remember", s.authenticated("settings", s.remember))
	mux.HandleFunc("POST /logout", s.logout)
	mux.HandleFunc("POST /preferences", s.setPreferences)
	mux.HandleFunc("GET /static/{name}", s.serveAsset)
	mux.HandleFunc("GET /", s.showMissing)
	s.handler, err = s.guard(mux)
	return s, err
}

func pattern(page string) string {
	if page == startPage {
		return "{$}"
	}
	return page
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.handler.ServeHTTP(w, r) }

const (
	requestTimeout = 30 * time.Second // for reading a request, and for each write of a live stream
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 << 10
)

// Serve serves the page until ctx is done, and closes the listener. Without a certificate it refuses any address but loopback.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	defer listener.Close()
	server := &http.Server{
		Handler: s, BaseContext: func(net.Listener) context.Context { return ctx }, ReadHeaderTimeout: requestTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes, ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
	}
	serve := func() error { return server.Serve(listener) }
	if s.Certificate != nil {
		server.TLSConfig = &tls.Config{GetCertificate: s.Certificate.GetCertificate, MinVersion: tls.VersionTLS12}
		serve = func() error { return server.ServeTLS(listener, "", "") }
	} else if address, err := netip.ParseAddrPort(listener.Addr().String()); err != nil || !address.Addr().IsLoopback() {
		return fault.New(fault.Invalid, "%s is not a loopback address, so the web page needs a TLS certificate: use --tls-cert", listener.Addr())
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	workers.Go(func() { s.feed.run(ctx) })
	workers.Go(func() {
		<-ctx.Done()
		_ = server.Close() // the backend finishes actions that are in progress
	})
	if err := serve(); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the web page: %w", err)
	}
	return nil
}
