package link

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
)

const echo jsonrpc.Method[string, string] = "/echo"

func serveEcho(ctx context.Context, c *Conn) {
	mux := http.NewServeMux()
	echo.Handle(mux, func(_ context.Context, text string) (string, error) { return text, nil })
	c.Serve(ctx, mux)
}

func callEcho(ctx context.Context, c *Conn) error {
	client, err := c.Client(ctx)
	if err != nil {
		return err
	}
	if text, err := echo.Call(ctx, client, "hello"); err != nil || text != "hello" {
		return fmt.Errorf("the response is %q: %w", text, err)
	}
	return nil
}

func TestOnlyTheTwoKeysConnectAndBothSidesCanCall(t *testing.T) {
	listener, dialer, stranger := NewKey(), NewKey(), NewKey()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var routines sync.WaitGroup
	t.Cleanup(routines.Wait)
	calledBack := make(chan error, 1)
	routines.Go(func() { // it responds to every ID, as an impostor would
		Accept(t.Context(), l, func(string) (Credentials, bool) { return Credentials{listener, dialer.Public()}, true }, func(c *Conn) {
			if c.Direction == FromDialer {
				serveEcho(t.Context(), c)
			} else {
				calledBack <- callEcho(t.Context(), c)
			}
		})
	})
	addresses := []string{l.Addr().String()}
	for as, isValid := range map[*Credentials]bool{
		{dialer, listener.Public()}: true, {stranger, listener.Public()}: false, {dialer, stranger.Public()}: false,
	} {
		c, err := Dial(t.Context(), addresses, *as, FromDialer)
		if err == nil {
			err = callEcho(t.Context(), c)
			_ = c.Close()
		}
		if (err == nil) != isValid {
			t.Errorf("with valid keys: %t: %v", isValid, err)
		}
	}
	c, err := Dial(t.Context(), addresses, Credentials{dialer, listener.Public()}, FromListener)
	if err != nil {
		t.Fatal(err)
	}
	routines.Go(func() { serveEcho(t.Context(), c) })
	if err := <-calledBack; err != nil {
		t.Error(err)
	}
}

func FuzzParseToken(f *testing.F) {
	key := NewKey()
	text := Token{"f", []string{"nas:7490"}, Credentials{key, NewKey().Public()}}.Reveal()
	if _, err := ParseToken(text + "\n"); err != nil || strings.Contains(fmt.Sprintf("%v %#v", key, key), key.Reveal()) {
		f.Errorf("the token is refused, or its key can be printed: %v", err)
	}
	f.Add(text)
	f.Add(text[:len(text)-5])
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ParseToken(text)
		if err != nil {
			return
		}
		if again, err := ParseToken(token.Reveal()); err != nil || !reflect.DeepEqual(again, token) || !IsPublicKey(token.Own.Public()) {
			t.Errorf("the token has changed: %v", err)
		}
	})
}
