package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
	"uuid"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

const (
	sharePassword = "correct-horse"
	shareAddress  = "10.77.0.50"
	labNetwork    = "10.77.0.0/24"
)

// shareList is the output of `holdfast share list`.
type shareList struct {
	Machine  string
	Standbys []string
	Shares   []struct {
		Name, Protocol, State string
		Clients               []string
	}
}

func (m *machine) setSharePassword(verb, user, password string) {
	m.lab.t.Helper()
	if _, stderr, err := m.runInput(password+"\n", "holdfast", "share", "user", verb, user); err != nil {
		m.lab.t.Fatalf("share user %s %s: %v\n%s", verb, user, err, stderr)
	}
}

// awaitShares waits until all shares have a state.
func (m *machine) awaitShares(state string) (list shareList) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, m.name+" reports the shares as "+state, func() (bool, string) {
		stdout, stderr, _ := m.run("holdfast", "share", "list", "-o", "json")
		list = shareList{}
		ok := json.Unmarshal([]byte(stdout), &list) == nil && len(list.Shares) > 0
		for _, s := range list.Shares {
			ok = ok && s.State == state
		}
		return ok, stdout + stderr
	})
	return list
}

func (m *machine) awaitCheck(code codes.Code, want bool) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, fmt.Sprintf("%s has %s: %t", m.name, code, want), func() (bool, string) {
		s := m.status()
		return hasCheck(s, code) == want, fmt.Sprint(s.Checks)
	})
}

// smbClient runs smbclient on a machine.
type smbClient struct {
	on                   *machine
	path, user, password string
}

func (m *machine) smb(host, name, user string) smbClient {
	return smbClient{m, "//" + host + "/" + name, user, sharePassword}
}

func (c smbClient) args(program string, more ...string) []string {
	return append([]string{"env", "LC_ALL=C.UTF-8", program, "--configfile=/dev/null", c.path, "--user=" + c.user + "%" + c.password}, more...)
}

func (c smbClient) try(stdin, commands string) (string, error) {
	stdout, stderr, err := c.on.runInput(stdin, c.args("smbclient", "--timeout=120", "-c", commands)...)
	return stdout + stderr, err
}

// prints runs commands whose output must match a pattern, and returns the match.
func (c smbClient) prints(commands, pattern string) string {
	c.on.lab.t.Helper()
	out, _ := c.try("", commands)
	found := regexp.MustCompile(pattern).FindString(out)
	if found == "" {
		c.on.lab.t.Errorf("%s as %s: %s did not print %q:\n%s", c.path, c.user, commands, pattern, out)
	}
	return found
}

func (c smbClient) put(file, content string) {
	c.on.lab.t.Helper()
	if out, err := c.try(content, `put - "`+file+`"`); err != nil {
		c.on.lab.t.Errorf("%s as %s: write %s: %v\n%s", c.path, c.user, file, err, out)
	}
}

// awaitFile waits until a file can be read.
func (c smbClient) awaitFile(file, content string) {
	c.on.lab.t.Helper()
	c.on.lab.eventually(settleLimit, c.path+" has "+file, func() (bool, string) {
		out, _ := c.try("", "get "+file+" -")
		if strings.Contains(out, "NT_STATUS_OBJECT_NAME_NOT_FOUND") {
			c.on.lab.t.Fatalf("%s is served without its files: %s", c.path, out)
		}
		return strings.Contains(out, content), out
	})
}

// stayConnected opens a session. The returned function runs commands in that session, and ends it.
func (c smbClient) stayConnected(server *machine) (finish func(commands string) string) {
	c.on.lab.t.Helper()
	fifo := "/run/session-" + c.user
	c.on.must("mkfifo", fifo)
	j := c.on.start("", append([]string{"sh", "-c", `cat "$0" | "$@" 2>&1; rm "$0"`, fifo}, c.args("smbclient")...)...)
	c.on.lab.eventually(time.Minute, "the list shows the client", func() (bool, string) {
		list := server.holdfast("share", "list")
		return strings.Contains(list, c.user+"@"+c.on.address), list + j.stdout.String()
	})
	return func(commands string) string {
		c.on.must("sh", "-c", `echo "$1" > "$0"`, fifo, commands)
		out, _, _ := j.wait()
		return out
	}
}

const wsdProbe = `<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" xmlns:a="http://schemas.xmlsoap.org/ws/2004/08/addressing"
 xmlns:d="http://schemas.xmlsoap.org/ws/2005/04/discovery" xmlns:wsdp="http://schemas.xmlsoap.org/ws/2006/02/devprof">
<s:Header><a:Action>http://schemas.xmlsoap.org/ws/2005/04/discovery/Probe</a:Action><a:MessageID>urn:uuid:%s</a:MessageID></s:Header>
<s:Body><d:Probe><d:Types>wsdp:Device</d:Types></d:Probe></s:Body></s:Envelope>`

// discoverShares is a process on a machine of a lab. It searches as macOS and Windows do, and prints the responses.
func discoverShares() error {
	link, err := net.InterfaceByName("eth0")
	if err != nil {
		return err
	}
	mdns := &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353}
	conn, err := net.ListenMulticastUDP("udp4", link, mdns)
	if err != nil {
		return err
	}
	for _, name := range []string{"_smb._tcp.local.", "_adisk._tcp.local."} {
		question := dnsmessage.Question{Name: dnsmessage.MustNewName(name), Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}
		query, _ := (&dnsmessage.Message{Questions: []dnsmessage.Question{question}}).Pack()
		conn.WriteTo(query, mdns)
	}
	conn.WriteTo(fmt.Appendf(nil, wsdProbe, uuid.NewV4().String()), &net.UDPAddr{IP: net.IPv4(239, 255, 255, 250), Port: 3702})
	conn.SetDeadline(time.Now().Add(2 * time.Second))
	for packet := make([]byte, 9000); ; {
		n, from, err := conn.ReadFromUDP(packet)
		if err != nil {
			return nil
		}
		var response dnsmessage.Message
		if bytes.Contains(packet[:n], []byte("ProbeMatches")) {
			fmt.Printf("WSD=%s\n", from.IP)
		} else if response.Unpack(packet[:n]) == nil {
			for _, r := range append(response.Answers, response.Additionals...) {
				if a, isAddress := r.Body.(*dnsmessage.AResource); isAddress {
					fmt.Printf("A=%s\n", netip.AddrFrom4(a.A))
				}
				fmt.Println(r.Header.Name, r.Body)
			}
		}
	}
}

// awaitAnnounced waits until the responses have all the texts, and returns them.
func (m *machine) awaitAnnounced(texts ...string) (found string) {
	m.lab.t.Helper()
	m.lab.eventually(time.Minute, fmt.Sprintf("%q is announced", texts), func() (bool, string) {
		found = m.must("env", roleVariable+"=discoverer", m.lab.self)
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(found, text) }), found
	})
	return found
}
