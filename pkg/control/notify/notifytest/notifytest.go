// Package notifytest provides a mail server and a webhook receiver on loopback.
package notifytest

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/holdfast-storage/holdfast/pkg/control/notify"
)

// The secrets that the servers expect.
const (
	Username = "nas"
	Password = "correct horse"
	Path     = "/hook/only-we-know"
	// UnknownRecipient is an address that the mail server refuses.
	UnknownRecipient = "gone@example.org"
)

// Delivery is one accepted mail or request.
type Delivery struct {
	Hello   string      // the name that a mail client has sent with EHLO
	Request string      // the method and path of an HTTP request
	To      []string    // the recipients of a mail
	Header  http.Header // the header of an HTTP request
	Body    []byte
}

// Server records deliveries.
type Server struct {
	Address string // HOST:PORT of a mail server, or the URL of a receiver
	CA      string // the server's CA certificate, in PEM form

	mu       sync.Mutex
	accepted []Delivery
	refusal  int
}

// Deliveries returns everything that the server has accepted.
func (s *Server) Deliveries() []Delivery {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.accepted)
}

// Messages decodes the deliveries of plain webhooks.
func (s *Server) Messages() (list []notify.Message) {
	for _, d := range s.Deliveries() {
		var m notify.Message
		if json.Unmarshal(d.Body, &m) == nil {
			list = append(list, m)
		}
	}
	return list
}

// Refuse makes a receiver respond with an HTTP status. A status of 0 restores normal responses.
func (s *Server) Refuse(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusal = status
}

func (s *Server) accept(d Delivery) (refusal int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refusal == 0 {
		s.accepted = append(s.accepted, d)
	}
	return s.refusal
}

func startHTTPS(t *testing.T, s *Server) *httptest.Server {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.TrimSuffix(r.URL.Path, "/message") != Path {
			http.Error(w, "there is no "+r.URL.Path, http.StatusNotFound)
		} else if status := s.accept(Delivery{Request: r.Method + " " + r.URL.Path, Header: r.Header, Body: body}); status != 0 {
			w.Header().Set("Location", Path)
			w.WriteHeader(status)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	s.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	return server
}

// Receiver starts an HTTPS server for webhooks.
func Receiver(t *testing.T) *Server {
	s := &Server{}
	s.Address = startHTTPS(t, s).URL + Path
	return s
}

// MailServer starts an SMTP server that requires a login with the given mechanism, or none if that is "". The mode is notify.StartTLS,
// notify.ImplicitTLS, or "" for a server without TLS.
func MailServer(t *testing.T, mode, mechanism string) *Server {
	s := &Server{}
	config := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: startHTTPS(t, s).TLS.Certificates}
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Address = listener.Addr().String()
	server := smtp.NewServer(smtp.BackendFunc(func(c *smtp.Conn) (smtp.Session, error) {
		return &session{server: s, hello: c.Hostname(), mechanism: mechanism}, nil
	}))
	server.ErrorLog, server.AllowInsecureAuth = log.New(io.Discard, "", 0), true
	switch mode {
	case notify.StartTLS:
		server.TLSConfig = config
	case notify.ImplicitTLS:
		listener = tls.NewListener(listener, config)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() { _ = server.Close(); listener.Close(); serving.Wait() })
	return s
}

type session struct {
	server    *Server
	hello     string
	mechanism string
	loggedIn  bool
	to        []string
}

func (s *session) AuthMechanisms() []string {
	if s.mechanism == "" {
		return nil
	}
	return []string{s.mechanism}
}

// login checks the credentials. It repeats a wrong password in its error, as a careless server might.
func (s *session) login(_, username, password string) error {
	if s.loggedIn = username == Username && password == Password; !s.loggedIn {
		return errors.New("wrong password " + password)
	}
	return nil
}

func (s *session) Auth(mechanism string) (sasl.Server, error) {
	if mechanism == sasl.Plain {
		return sasl.NewPlainServer(s.login), nil
	}
	return &loginServer{session: s}, nil
}

func (s *session) Mail(string, *smtp.MailOptions) error {
	if s.mechanism != "" && !s.loggedIn {
		return smtp.ErrAuthRequired
	}
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	if to == UnknownRecipient {
		return &smtp.SMTPError{Code: 550, Message: "no such user"}
	}
	s.to = append(s.to, to)
	return nil
}

func (s *session) Data(r io.Reader) error {
	body, err := io.ReadAll(r)
	s.server.accept(Delivery{Hello: s.hello, To: s.to, Body: body})
	return err
}

func (s *session) Reset()        { s.to = nil }
func (s *session) Logout() error { return nil }

// loginServer implements AUTH LOGIN, which go-sasl has only for clients.
type loginServer struct {
	session  *session
	username string
}

func (l *loginServer) Next(response []byte) (challenge []byte, done bool, err error) {
	switch {
	case len(response) == 0:
		return []byte("Username:"), false, nil
	case l.username == "":
		l.username = string(response)
		return []byte("Password:"), false, nil
	}
	return nil, true, l.session.login("", l.username, string(response))
}
