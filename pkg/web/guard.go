package web

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	maxBodyBytes   = 64 << 10
	securityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
		"form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
)

// guard refuses requests for unknown hosts, cross-origin forms and large bodies, and removes the public URL's path from the request.
func (s *Server) guard(next http.Handler) (http.Handler, error) {
	origins := http.NewCrossOriginProtection()
	if s.public != nil {
		if err := origins.AddTrustedOrigin(s.public.Scheme + "://" + s.public.Host); err != nil {
			return nil, fmt.Errorf("trust the web page's own URL: %w", err)
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", securityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		switch {
		case r.URL.Path == "/healthz": // probes send any Host
			fmt.Fprintln(w, "ok")
		case !s.knowsHost(r.Host):
			http.Error(w, "This host name is not allowed. Set the URL of the web page: `holdfast ui --url https://NAME/`, "+
				"or spec.ui.url on Kubernetes.", http.StatusMisdirectedRequest)
		case origins.Check(r) != nil:
			http.Error(w, "The form was sent from another site, so nothing was changed.", http.StatusForbidden)
		case r.Method == http.MethodPost && !readForm(w, r):
			http.Error(w, "The form is malformed or larger than 64 KiB, so nothing was changed.", http.StatusRequestEntityTooLarge)
		case s.public != nil && r.URL.Path+"/" == s.public.Path && pages()[strings.TrimPrefix(r.URL.Path, "/")] == "":
			redirect(w, s.public.Path)
		case s.public != nil && strings.HasPrefix(r.URL.Path, s.public.Path): // a proxy may also have removed the path already
			http.StripPrefix(strings.TrimSuffix(s.public.Path, "/"), next).ServeHTTP(w, r)
		default:
			next.ServeHTTP(w, r)
		}
	}), nil
}

func readForm(w http.ResponseWriter, r *http.Request) bool {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(requestTimeout)) // a test's recorder does not support deadlines
	r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
	if r.ParseForm() != nil {
		return false
	}
	_ = control.SetReadDeadline(time.Time{})
	return true
}

// knowsHost reports whether the request's host is allowed. This protects against DNS rebinding, which needs a host name that the
// attacker controls. IP addresses are therefore accepted.
func (s *Server) knowsHost(hostPort string) bool {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		host = strings.Trim(hostPort, "[]")
	}
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" {
		return true
	}
	return s.public != nil && strings.EqualFold(host, s.public.Hostname()) ||
		s.Certificate != nil && s.Certificate.Leaf().VerifyHostname(host) == nil
}

// client returns the browser's address: the last one in the chain of proxies that is not a trusted proxy.
func (s *Server) client(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	address := peer.Addr().Unmap()
	for _, hop := range slices.Backward(strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")) {
		earlier, err := netip.ParseAddr(strings.TrimSpace(hop))
		if err != nil || !slices.ContainsFunc(s.proxies, func(p netip.Prefix) bool { return p.Contains(address) }) {
			break
		}
		address = earlier.Unmap()
	}
	return address
}

// redirect sends a redirect and keeps the target relative, unlike http.Redirect. All pages are in one directory, so this
// works behind any proxy.
func redirect(w http.ResponseWriter, target string) {
	w.Header().Set("Location", target)
	w.WriteHeader(http.StatusSeeOther)
}
