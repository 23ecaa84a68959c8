package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

func sendWebhook(ctx context.Context, t Target, m Message) error {
	header, body, err := encodeWebhook(t.Type, m)
	if err != nil {
		return fmt.Errorf("encode the message: %w", err)
	}
	config, err := t.tlsConfig("")
	if err != nil {
		return err
	}
	method := http.MethodPost
	if t.Type == Heartbeat { // the only method that all such monitors accept
		method = http.MethodGet
	}
	request, err := http.NewRequestWithContext(ctx, method, t.URL.Reveal(), bytes.NewReader(body))
	if err != nil {
		return errors.New("the webhook's URL is invalid") // the cause contains the URL
	}
	request.Header = header
	if t.Type == Gotify && !strings.HasSuffix(request.URL.Path, "/message") {
		request.URL.Path, request.URL.RawPath = strings.TrimSuffix(request.URL.Path, "/")+"/message", ""
	}
	switch token := t.Token.Reveal(); {
	case token == "":
	case t.Type == Gotify:
		header.Set("X-Gotify-Key", token)
	default:
		header.Set("Authorization", "Bearer "+token)
	}
	client := &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true},
		// A redirect would pass the message to another server, or turn the POST into a GET that succeeds without delivering anything.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	if err != nil {
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			err = withURL.Err
		}
		return fmt.Errorf("send a request to %s: %w", t.destination(), err)
	}
	defer response.Body.Close()
	return checkResponse(t.destination(), response.StatusCode)
}

// checkResponse returns an error if the webhook rejected the message. It ignores the response's text, which may repeat the URL.
func checkResponse(host string, code int) error {
	advice := "check the receiver"
	switch {
	case code/100 == 2:
		return nil
	case code/100 == 3:
		advice = "redirects are not followed, so use the final URL"
	case code == http.StatusTooManyRequests:
		advice = "wait until the webhook receiver's rate limit resets"
	case code/100 == 4:
		advice = "check the target's URL, token and type"
	}
	return fmt.Errorf("%s responded with %d %s: %s", host, code, http.StatusText(code), advice)
}

func encodeWebhook(format Type, m Message) (header http.Header, body []byte, err error) {
	header = http.Header{"Content-Type": {"application/json"}, "User-Agent": {"holdfast"}}
	switch format {
	case Ntfy:
		header.Set("Content-Type", "text/plain; charset=utf-8")
		header.Set("Title", mime.BEncoding.Encode("utf-8", m.headerSubject()))
		header.Set("Priority", strconv.Itoa(m.urgency()))
		body = []byte(m.body())
	case Slack:
		body, err = json.Marshal(map[string]any{"text": slackText(m.subject() + "\n\n" + m.body()), "unfurl_links": false})
	case Gotify: // its Android client makes a sound from priority 4, and shows a popup from 8
		body, err = json.Marshal(map[string]any{"title": m.subject(), "message": m.body(), "priority": 2*m.urgency() - 2})
	case Heartbeat:
		header.Del("Content-Type")
	default:
		body, err = json.Marshal(m)
	}
	return header, body, err
}

var (
	groupMention = regexp.MustCompile(`(?i)@(all|channel|everyone|here)\b`)
	backticks    = regexp.MustCompile("``+")
)

// slackText returns a code block, the only literal form that Slack and its imitations share. Slack parses <...> even there, and some
// imitations parse mentions, which a zero-width space prevents.
func slackText(text string) string {
	text = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text)
	text = groupMention.ReplaceAllString(text, "@\u200b$1")
	return "```\n" + backticks.ReplaceAllString(text, "`") + "```"
}
