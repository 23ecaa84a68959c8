package kubectl

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Forward runs `kubectl port-forward` until ctx is done or kubectl exits, and always returns an error. Local port 0 means any free port.
// It calls listening once the port is open, and stops if that fails.
func (c Client) Forward(ctx context.Context, target string, local netip.AddrPort, port int, listening func(netip.AddrPort) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := c.Command("port-forward", target, "--address="+local.Addr().String(), fmt.Sprintf("%d:%d", local.Port(), port))
	output, input := io.Pipe()
	cmd.Stdout = input
	var reader sync.WaitGroup
	var failed error
	reader.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if address, ok := parseForwarding(lines.Text()); ok {
				if failed = listening(address); failed != nil {
					cancel()
				}
				break
			}
		}
		_, _ = io.Copy(io.Discard, output) // kubectl prints a line for each connection
	})
	_, err := c.Runner.Run(ctx, cmd)
	_ = input.Close() // never fails
	reader.Wait()
	switch {
	case failed != nil:
		return failed
	case err != nil:
		return fmt.Errorf("forward a port to %s: %w", target, err)
	}
	return fault.New(fault.Unavailable, "the forwarding of a port to %s has stopped", target)
}

// parseForwarding reads a line such as "Forwarding from 127.0.0.1:41234 -> 8443".
func parseForwarding(line string) (netip.AddrPort, bool) {
	rest, found := strings.CutPrefix(line, "Forwarding from ")
	text, _, _ := strings.Cut(rest, " ")
	address, err := netip.ParseAddrPort(text)
	return address, found && err == nil && address.Port() != 0
}
