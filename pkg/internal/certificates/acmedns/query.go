package acmedns

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// The net package cannot be used here: it does not reveal which name a returned record belongs to, and applies /etc/hosts and search
// domains.

const queryTimeout = 3 * time.Second

// query returns the records of a name in one server's response. A name that does not exist has none.
func query(ctx context.Context, server, name string, kind dnsmessage.Type) ([]dnsmessage.ResourceBody, error) {
	wire, err := dnsmessage.NewName(name)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%q is not a DNS name: %w", name, err)
	}
	question := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: uint16(rand.Uint32()), RecursionDesired: true}, //nolint:gosec // only the CA's own query proves anything
		Questions: []dnsmessage.Question{{Name: wire, Type: kind, Class: dnsmessage.ClassINET}},
	}
	request, err := question.Pack()
	if err != nil {
		return nil, fault.New(fault.Invalid, "%q is not a DNS name: %w", name, err)
	}
	response, err := exchange(ctx, "udp", server, request)
	if err == nil && len(response) > 2 && response[2]&0x02 != 0 { // the response is truncated
		response, err = exchange(ctx, "tcp", server, request)
	}
	if err != nil {
		return nil, fault.New(fault.Unavailable, "no response from %s", server)
	}
	records, err := parseResponse(response, question.ID, name)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "query %s at %s: %w", name, server, err)
	}
	return records, nil
}

func exchange(ctx context.Context, network, server string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, network, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if network == "tcp" {
		request = append(binary.BigEndian.AppendUint16(nil, uint16(len(request))), request...)
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	response := make([]byte, 1<<16)
	if network == "udp" {
		n, err := conn.Read(response)
		return response[:n], err
	}
	if _, err := io.ReadFull(conn, response[:2]); err != nil {
		return nil, err
	}
	n, err := io.ReadFull(conn, response[:binary.BigEndian.Uint16(response)])
	return response[:n], err
}

// parseResponse returns the name's own records, without those of a CNAME's target. Address records are returned regardless of
// the name that they belong to.
func parseResponse(response []byte, id uint16, name string) (records []dnsmessage.ResourceBody, err error) {
	var parser dnsmessage.Parser
	header, err := parser.Start(response)
	switch {
	case err != nil:
		return nil, err
	case header.ID != id || !header.Response:
		return nil, fault.New(fault.Unavailable, "the DNS response does not match the query")
	case header.RCode != dnsmessage.RCodeSuccess && header.RCode != dnsmessage.RCodeNameError:
		return nil, fmt.Errorf("the server responds with %s", strings.TrimPrefix(header.RCode.String(), "RCode"))
	}
	if err := parser.SkipAllQuestions(); err != nil {
		return nil, err
	}
	answers, err := parser.AllAnswers()
	for _, a := range answers {
		if strings.EqualFold(a.Header.Name.String(), name) || a.Header.Type == dnsmessage.TypeA || a.Header.Type == dnsmessage.TypeAAAA {
			records = append(records, a.Body)
		}
	}
	return records, err
}
