package machines

import (
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
)

// This file reads what a machine reports on its web page and in its messages.

// webhookAddress is in the machine's own network namespace.
const webhookAddress = "127.0.0.1:8099"

// receiveWebhooks is a process that writes the bodies of all requests to a file.
func receiveWebhooks(path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	store := func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(file, r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}
	return (&http.Server{Addr: webhookAddress, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(store)}).ListenAndServe()
}

// receiveMessages adds a notification target, and returns the file that its messages arrive in.
func (m *machine) receiveMessages() string {
	m.lab.t.Helper()
	const file = "/run/messages"
	m.start("", "env", roleVariable+"=webhook", m.lab.self, file)
	m.must("sh", "-c", "echo http://"+webhookAddress+" | holdfast notify add hook --type json --delay 1s")
	return file
}

// logIn starts the web page, and returns a command that prints its start page.
func (m *machine) logIn() []string {
	m.lab.t.Helper()
	link := m.prints(`(http://[^/]+/)\S*#\S+`, "ui")
	curl := []string{"curl", "-sSf", "--noproxy", "*", "--cookie", "/run/cookies", "--cookie-jar", "/run/cookies"}
	m.must(append(curl, "--data-urlencode", "link="+link[0], link[1]+"login")...)
	return append(curl, link[1])
}

// awaitCode repeats a command until its output has a health code.
func (m *machine) awaitCode(what string, code codes.Code, command ...string) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, what, func() (bool, string) {
		stdout, stderr, _ := m.run(command...)
		return strings.Contains(stdout, string(code)), stdout + stderr
	})
}
