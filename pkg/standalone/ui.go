package standalone

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/overview"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

const (
	childUI       = "ui"
	uiDirName     = overview.PageDirName
	uiDefaultPort = 8470
	// uiUser is the UID of the account "nobody". That account cannot enter DIR/ui, so the page's process changes to its working
	// directory before it drops root.
	uiUser          = 65534
	uiCheckInterval = 5 * time.Second
)

type uiSettings = overview.PageSettings

// uiState serialises changes of the page.
type uiState struct {
	mu      sync.Mutex
	serving func() // stops the backend; nil if it is not running
}

func (s *Supervisor) uiFile(name ...string) string {
	return filepath.Join(s.dir, uiDirName, filepath.Join(name...))
}

// uiPageFile returns a path in the working directory of the page's process.
func (s *Supervisor) uiPageFile(name string) string { return s.uiFile("page", name) }

func (s *Supervisor) uiSettings() (uiSettings, error) { return overview.ReadPageSettings(s.dir) }

func (s *Supervisor) saveUISettings(settings uiSettings) error {
	data, err := json.MarshalIndent(settings, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the web page's settings: %w", err)
	}
	return durable.WriteFile(overview.PageSettingsFile(s.dir), append(data, '\n'), 0o600)
}

func (s *Supervisor) uiCommand(u uiSettings) command.Cmd {
	args := []string{
		"ui", "--dir", s.uiPageFile(""), "--user", strconv.Itoa(uiUser), "--listen", u.Listen, "--backend", "unix://" + overview.SocketFile,
		"--session-key-file", overview.KeyFile, "--cluster-id", s.state.FSID,
	}
	if u.UsesTLS() {
		args = append(args, "--tls-cert", overview.CertificateFile)
	}
	if u.URL != "" {
		args = append(args, "--url", u.URL)
	}
	if len(u.Proxies) > 0 {
		args = append(args, "--trust-proxy", strings.Join(u.Proxies, ","))
	}
	return command.Cmd{Name: s.tools.Executable, Args: args}
}

// runUI keeps the page's backend, files and process in line with the settings until ctx is done. It does not wait for Ceph, because the
// page is needed most when the cluster does not start.
func (s *Supervisor) runUI(ctx context.Context) {
	last := ""
	for running := true; running; running = sleep(ctx, uiCheckInterval) {
		s.ui.mu.Lock()
		settings, err := s.uiSettings()
		if err == nil && settings.On {
			err = s.startUI(ctx, settings)
		}
		s.ui.mu.Unlock()
		if text := fmt.Sprint(err); text != last && ctx.Err() == nil {
			if last = text; err != nil {
				s.tools.Log.Warn("could not start the web page; will retry", obs.KeyError, err)
			}
		}
	}
	s.ui.mu.Lock()
	defer s.ui.mu.Unlock()
	s.stopUIBackend()
}

// startUI starts the web page. It is idempotent.
func (s *Supervisor) startUI(ctx context.Context, settings uiSettings) error {
	if err := s.writeUIFiles(settings); err != nil {
		return err
	}
	if err := s.startUIBackend(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	supervised := s.children[childUI] != nil
	s.mu.Unlock()
	if supervised {
		return nil
	}
	if err := s.stopIfOutdated(ctx, childUI, s.uiCommand(settings)); err != nil {
		return err
	}
	_, err := s.supervise(childUI, s.uiCommand(settings))
	return err
}

func (s *Supervisor) stopUIProcess(ctx context.Context, settings uiSettings) error {
	s.mu.Lock()
	running := s.children[childUI]
	s.forgetChild(childUI)
	s.mu.Unlock()
	if running != nil {
		return running.release(ctx)
	}
	return newChild(s.paths, childUI, s.uiCommand(settings), s.tools.Log).stop(ctx)
}

// changeUI serves `holdfast ui`. It returns when the page accepts connections, or has stopped.
func (s *Supervisor) changeUI(ctx context.Context, change overview.SettingsChange) (overview.Address, error) {
	ctx = context.WithoutCancel(ctx)
	s.ui.mu.Lock()
	defer s.ui.mu.Unlock()
	if s.isStopping() {
		return overview.Address{}, fault.New(fault.Precondition, "the cluster is stopping: run `holdfast up` first")
	}
	old, err := s.uiSettings()
	if err == nil {
		err = s.createUIDirs()
	}
	if err == nil && change.EndSessions {
		return overview.Address{}, s.newSessionKey()
	}
	if err != nil {
		return overview.Address{}, err
	}
	settings, err := changedUISettings(old, change)
	if err != nil {
		return overview.Address{}, err
	}
	if err := s.saveUISettings(settings); err != nil {
		return overview.Address{}, err
	}
	if old.On && (!settings.On || !slices.Equal(s.uiCommand(old).Args, s.uiCommand(settings).Args)) {
		if err := s.stopUIProcess(ctx, old); err != nil {
			return overview.Address{}, err
		}
	}
	if !settings.On {
		s.stopUIBackend()
		return overview.Address{}, nil
	}
	if err := s.startUI(ctx, settings); err != nil {
		return overview.Address{}, err
	}
	return s.awaitUI(ctx, settings)
}

// changedUISettings returns the settings with a change applied, or an error if the page could not start with them.
func changedUISettings(u uiSettings, change overview.SettingsChange) (uiSettings, error) {
	old := u
	if u.On = !change.Stop; !u.On {
		return u, nil
	}
	if change.URL != nil {
		u.URL = *change.URL
	}
	if change.Proxies != nil {
		u.Proxies = *change.Proxies
	}
	if _, _, err := overview.ParseExposure(u.URL, u.Proxies); err != nil {
		return u, err
	}
	if change.Listen != nil {
		u.Listen = *change.Listen
	} else if u.Listen == "" {
		port := uiDefaultPort
		for port < uiDefaultPort+portBlock && checkPort(DefaultAddress, port) != nil { // another cluster's page may be using the port
			port++
		}
		u.Listen = net.JoinHostPort(DefaultAddress, strconv.Itoa(port))
	}
	address, err := netip.ParseAddrPort(u.Listen)
	if err != nil || address.Port() == 0 {
		return u, fault.New(fault.Invalid, "--listen %q: want IP:PORT, such as 127.0.0.1:%d or 0.0.0.0:%[2]d", u.Listen, uiDefaultPort)
	}
	port := int(address.Port())
	if before, _ := netip.ParseAddrPort(old.Listen); old.On && before.Port() == address.Port() {
		port = 0 // the page itself is using the port
	}
	if err := checkPort(address.Addr().String(), port); err != nil {
		return u, fmt.Errorf("%w: choose another address with --listen IP:PORT", err)
	}
	return u, nil
}

func (s *Supervisor) awaitUI(ctx context.Context, settings uiSettings) (overview.Address, error) {
	address := overview.Address{Listen: settings.Listen, URL: settings.URL, KeyFile: s.uiPageFile(overview.KeyFile)}
	err := pollWithTimeout(ctx, csiTimeout, "the web page has not started", filepath.Join(s.paths.Log(), childUI+".out"),
		func(ctx context.Context) (bool, error) {
			return s.pageResponds(ctx, settings)
		})
	if err != nil {
		return address, err
	}
	scheme, host := "http", settings.Listen
	if settings.UsesTLS() {
		scheme = "https"
		if host, address.Fingerprint, err = s.uiCertificateName(settings); err != nil {
			return address, err
		}
	}
	address.URL = cmp.Or(address.URL, scheme+"://"+host+"/")
	return address, nil
}

// pageResponds waits for an HTTP response, because the port is open before the page accepts login links. A TLS server responds to plain
// HTTP too, with an error.
func (s *Supervisor) pageResponds(ctx context.Context, settings uiSettings) (bool, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+settings.Listen+"/healthz", nil)
	if err != nil {
		return false, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return false, err
	}
	response.Body.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	state, _ := s.children[childUI].status()
	return state.State == localapi.DaemonRunning, nil // otherwise another program is using the port
}

func (s *Supervisor) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase == localapi.StateStopping
}

// hasRecord reports whether a process was started for a child. It may have exited since.
func (s *Supervisor) hasRecord(name string) bool {
	_, err := os.Stat(s.recordOf(name))
	return err == nil
}
