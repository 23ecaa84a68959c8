package notify

import (
	"mime"
	"strings"
	"testing"
	"unicode/utf8"
)

func FuzzText(f *testing.F) {
	for _, seed := range []string{"a\r\nb\x00\xff", "=?utf-8?q?a?=", "````<!here>", strings.Repeat("사진", 900)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m := Message{Cluster: text, Title: text, Details: []string{text, text, text}, Next: text}.clipped()
		header, body, _ := encodeWebhook(Ntfy, m)
		title, err := new(mime.WordDecoder).DecodeHeader(header.Get("Title"))
		if err != nil || title != m.headerSubject() || strings.ContainsAny(title, "\r\n\x00") || len(body) > 4096 || !utf8.Valid(body) {
			t.Errorf("title %q, %d bytes: %v", title, len(body), err)
		}
		if slack := slackText(m.body()); strings.ContainsAny(slack, "<>") || strings.Count(slack, "```") != 2 {
			t.Errorf("%q", slack)
		}
	})
}
