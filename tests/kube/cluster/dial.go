package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// HTTPClient returns a client that connects from node-a's network, so it can reach pods and Services.
func (c *Cluster) HTTPClient() *http.Client {
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dialInside, DisableKeepAlives: true}}
}

// DialBesideKubectl connects from the network in which kubectl runs, so it can reach forwarded ports.
func DialBesideKubectl(ctx context.Context, network, address string) (net.Conn, error) {
	return dialIn(ctx, control.namespace, network, address)
}

func dialInside(ctx context.Context, network, address string) (net.Conn, error) {
	return dialIn(ctx, allNodes[0].namespace, network, address)
}

// dialIn connects from a network namespace. A socket permanently belongs to the namespace of the thread that created it, so one thread
// enters the namespace just to dial. address must be an IP address and port, because a name would be resolved on other threads.
func dialIn(ctx context.Context, namespace, network, address string) (net.Conn, error) {
	type answer struct {
		conn net.Conn
		err  error
	}
	answers := make(chan answer, 1)
	go func() {
		// Never unlock, so that the thread exits with the goroutine and is not reused in the wrong namespace.
		runtime.LockOSThread()
		conn, err := dialFrom(ctx, "/run/netns/"+namespace, network, address)
		answers <- answer{conn, err}
	}()
	a := <-answers
	return a.conn, a.err
}

func dialFrom(ctx context.Context, namespace, network, address string) (net.Conn, error) {
	file, err := os.Open(namespace)
	if err != nil {
		return nil, fmt.Errorf("open network namespace: %w", err)
	}
	defer file.Close()
	if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, fmt.Errorf("join network namespace: %w", err)
	}
	return (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
}
