package cluster

import (
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// This file reads what a machine reports on its web page and in its messages.

// webhookPort is in the machine's own network namespace.
const webhookPort = ":8099"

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
	return (&http.Server{Addr: webhookPort, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(store)}).ListenAndServe()
}

// receiveMessages adds a notification target, and returns the file that its messages arrive in.
func (m *machine) receiveMessages() string {
	m.lab.t.Helper()
	return m.addWebhook(m, "127.0.0.1")
}

// receiveMessagesOf is receiveMessages for a target of another member. It waits until this machine has a copy of that target.
func (m *machine) receiveMessagesOf(owner *machine) string {
	m.lab.t.Helper()
	file := m.addWebhook(owner, m.address)
	m.awaitShell("holdfast notify list 2>&1 | grep -q 'has the targets hook'")
	return file
}

func (m *machine) addWebhook(owner *machine, host string) string {
	m.lab.t.Helper()
	const file = "/run/messages"
	m.start("", "env", roleVariable+"=webhook", m.lab.self, file)
	owner.must("sh", "-c", "echo http://"+host+webhookPort+" | holdfast notify add hook --type json --delay 1s --allow-http")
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
