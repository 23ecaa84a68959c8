package acme

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// hookTimeout is the timeout for a hook. It is long because many of certbot's hooks sleep until the record has propagated.
const hookTimeout = 15 * time.Minute

func (s Settings) checkPublisher() error {
	switch {
	case s.Hook != "" && s.Webhook != "":
		return fault.New(fault.Invalid, "--hook and --webhook both create the DNS TXT record: use only one")
	case s.CleanupHook != "" && s.Hook == "":
		return fault.New(fault.Invalid, "--cleanup-hook needs --hook")
	case s.CredentialsFile != "" && s.Webhook == "":
		return fault.New(fault.Invalid, "--webhook-credentials needs --webhook")
	case s.Webhook != "":
		return s.checkWebhook()
	}
	return errors.Join(checkHook(s.Hook), checkHook(s.CleanupHook))
}

func checkHook(path string) error {
	if path == "" {
		return nil
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return fault.New(fault.Invalid, "find the hook program: %w; give the path of a program, without arguments", err)
	case !filepath.IsAbs(path) || strings.Contains(path, "="): // env(1) would parse such a path as an assignment
		return fault.New(fault.Invalid, `the hook %s must be an absolute path that contains no "="`, path)
	case !info.Mode().IsRegular() || info.Mode()&0o100 == 0:
		return fault.New(fault.Invalid, "the hook %s is not an executable file: use chmod +x", path)
	case info.Mode()&0o002 != 0:
		return fault.New(fault.Invalid, "the hook %s runs as root, but every user can change it: use chmod o-w", path)
	}
	return nil
}

func (s Settings) checkWebhook() error {
	u, err := url.Parse(s.Webhook) // errors omit the URL, which may contain a password
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return fault.New(fault.Invalid, "--webhook must be an http or https URL")
	case u.User != nil || u.RawQuery != "":
		return fault.New(fault.Invalid,
			"the --webhook URL must not contain a password or a query: put USER:PASSWORD into a file, and pass it with --webhook-credentials")
	case s.CredentialsFile == "":
		return nil
	case u.Scheme == "http" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback():
		return fault.New(fault.Invalid, "--webhook: the password would cross the network unencrypted: use https")
	}
	_, _, err = s.credentials()
	return err
}

func (s Settings) credentials() (user string, password storage.Secret, err error) {
	text, err := userfile.ReadText(s.CredentialsFile)
	if err != nil {
		return "", password, fault.New(fault.Invalid, "--webhook-credentials: %w", err)
	}
	user, secret, ok := strings.Cut(strings.TrimRight(string(text), "\r\n"), ":")
	if !ok || strings.Contains(user+secret, "\n") {
		return "", password, fault.New(fault.Invalid, "the --webhook-credentials file %s must contain one line, USER:PASSWORD", s.CredentialsFile)
	}
	return user, storage.NewSecret(secret), nil
}

// publication is a record that a hook or webhook has created. It is stored with the order, so that a later process can delete the record.
type publication struct {
	Record Record   `json:"record"`
	By     Settings `json:"by"`
	Output string   `json:"output,omitempty"` // the hook's output, which is passed to the cleanup hook
}

func (r Request) publish(ctx context.Context, record Record) (*publication, error) {
	p := &publication{Record: record, By: r.Settings}
	if r.Settings.Webhook != "" {
		return p, r.Settings.post(ctx, "present", record)
	}
	output, err := r.runHook(ctx, r.Settings.Hook, "hook.log", "CERTBOT_VALIDATION="+record.Value)
	p.Output = output
	return p, err
}

func (r Request) unpublish(ctx context.Context, p *publication) (err error) {
	switch {
	case p.By.Webhook != "":
		err = p.By.post(ctx, "cleanup", p.Record)
	case p.By.CleanupHook != "":
		_, err = r.runHook(ctx, p.By.CleanupHook, "cleanup-hook.log", "CERTBOT_VALIDATION="+p.Record.Value, "CERTBOT_AUTH_OUTPUT="+p.Output)
	}
	return err
}

// runHook runs a hook. Its error omits the hook's output, because the output may contain the DNS provider's token.
func (r Request) runHook(ctx context.Context, hook, logName string, variables ...string) (stdout string, err error) {
	if err := checkHook(hook); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, hookTimeout)
	defer cancel()
	variables = append(variables, "CERTBOT_DOMAIN="+r.Name, "CERTBOT_ALL_DOMAINS="+r.Name, "CERTBOT_REMAINING_CHALLENGES=0",
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root")
	result, err := r.Runner.Run(ctx, command.Cmd{Name: "env", Args: append(unsetOthers(variables), hook), Env: variables, Dir: "/"})
	log := filepath.Join(r.Dir, logName)
	if err := durable.WriteFile(log, slices.Concat(result.Stdout, result.Stderr), 0o600); err != nil {
		return "", err
	}
	switch {
	case ctx.Err() != nil:
		return "", fault.New(fault.Unavailable, "the hook %s did not finish: %w; its output is in %s", hook, ctx.Err(), log)
	case err != nil:
		return "", fault.New(fault.Unavailable, "the hook %s failed with exit status %d; its output is in %s", hook, command.ExitCode(err), log)
	}
	return strings.TrimSpace(string(result.Stdout)), nil
}

// unsetOthers returns the arguments of env(1) that remove this process's own variables. A hook then gets the same environment from the
// user's shell as from the supervisor, so a hook that worked once also works for renewals.
func unsetOthers(keep []string) (args []string) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if name != "" && !slices.ContainsFunc(keep, func(k string) bool { return strings.HasPrefix(k, name+"=") }) {
			args = append(args, "-u", name)
		}
	}
	return args
}

// post sends a request in the default format of lego's httpreq provider.
func (s Settings) post(ctx context.Context, action string, record Record) error {
	body, err := json.Marshal(map[string]string{"fqdn": record.Name, "value": record.Value})
	if err != nil {
		return fmt.Errorf("encode the webhook's request: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(s.Webhook, "/")+"/"+action, bytes.NewReader(body))
	if err != nil {
		return fault.New(fault.Invalid, "--webhook must be an http or https URL")
	}
	request.Header.Set("Content-Type", "application/json")
	if s.CredentialsFile != "" {
		user, password, err := s.credentials()
		if err != nil {
			return err
		}
		request.SetBasicAuth(user, password.Reveal())
	}
	client, err := s.httpClient()
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil { // omit the URL from the error, because its path may be a token
		return fault.New(fault.Unavailable, "call /%s of the webhook at %s: %w", action, request.URL.Host, errors.Unwrap(err))
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fault.New(fault.Unavailable, "the webhook at %s responded to /%s with status %d: check the webhook's log",
			request.URL.Host, action, response.StatusCode)
	}
	return nil
}
