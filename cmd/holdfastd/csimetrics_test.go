package main

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

func TestTheCSIServicesTellOtherMachinesOnceThereIsACertificate(t *testing.T) {
	free, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	local := free.Addr().String()
	_, port, _ := net.SplitHostPort(local)
	// At first, another program is listening on the port.
	dir, ca := t.TempDir(), pkitest.CA(t)
	p := &csiParts{
		flags: &csiFlags{certs: dir}, log: slog.New(slog.DiscardHandler), metrics: server.NewMetrics("1", func() error { return nil }),
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- p.serveMetrics(ctx, ":"+port, 10*time.Millisecond) }()
	read := func(who pki.Role) (string, error) {
		client := &http.Client{
			Transport: &http.Transport{
				DisableKeepAlives: true,
				TLSClientConfig:   pkitest.Store(t, ca, pki.Identity{Role: who, Name: "a"}).Client(pki.HTTP, pki.CSI, ""),
			},
		}
		response, err := client.Get("https://" + local + "/metrics")
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return string(text), err
	}
	_ = free.Close()
	if text, err := read(pki.Viewer); err == nil {
		t.Errorf("without a certificate it tells %s", text)
	}
	pair, err := ca.Issue(pki.Identity{Role: pki.CSI, Name: "metrics"}, time.Now(), pki.Life)
	if err != nil {
		t.Fatal(err)
	}
	if err := pki.Write(dir, ca.Cert, pair); err != nil {
		t.Fatal(err)
	}
	if err := wait.Until(t.Context(), 10*time.Millisecond, func() (bool, error) {
		text, err := read(pki.Viewer)
		return err == nil && strings.Contains(text, `holdfast_build_info{version="1"} 1`), nil
	}); err != nil {
		t.Error(err)
	}
	for _, who := range []pki.Role{pki.Agent, pki.CSI} {
		if _, err := read(who); err == nil {
			t.Errorf("%s reads the metrics", who)
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
	// Errors are retried only for an address that other machines can reach. For any other address, an error is returned at once.
	if err := p.serveMetrics(t.Context(), "nonsense", time.Hour); err == nil {
		t.Error("an address without a port is taken")
	}
}
