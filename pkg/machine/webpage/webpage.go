// Package webpage runs the web page of a machine: its settings, files and process, and the backend that the process calls. It must not
// import the supervisor.
package webpage

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage/tasks"
	"github.com/holdfast-storage/holdfast/pkg/web/accounts"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	loopback     = "127.0.0.1"
	portRange    = 100 // how many ports from defaultPort on are tried
	startTimeout = 30 * time.Second
	statsTimeout = 2 * time.Second
	defaultPort  = 8470
	// nobody is the UID of the account "nobody". That account cannot enter DIR/ui, so the page's process changes to its working
	// directory before it drops root.
	nobody        = model.PageUser
	checkInterval = 5 * time.Second
)

// Config describes the machine.
type Config struct {
	Dir, CADir      string // the data directory, and that of the cluster's CA
	FSID, NodeName  string
	HasCSI, NoAgent bool
	IsMember        bool
	Backups         tasks.Backups
	SharedVolumes   func() []csiclient.Volume // those whose Space is known
	Connect         func(context.Context) (ceph.Cluster, error)
	Executable      string        // holdfastd
	Events          []model.Event // what happened while no supervisor ran
	Children        *child.Table
	Log             *slog.Logger
}

// Cluster is the cluster that the page shows.
type Cluster interface {
	// Describe returns the current status.
	Describe(ctx context.Context) (backend.Cluster, error)
	// IsStopping reports whether `holdfast down` is in progress.
	IsStopping() bool
	// CoordinatorAddresses returns HOST:PORT of all coordinators.
	CoordinatorAddresses() []string
	// TestTarget sends a test message, and waits for the result. It returns fault.NotFound if there is no such target.
	TestTarget(ctx context.Context, name string) error
}

// Storage has what the CSI services do not know.
type Storage interface {
	// Buckets lists the buckets of the S3 gateway, if there is one.
	Buckets(ctx context.Context) ([]s3.Bucket, error)
}

// Page runs the web page of one machine.
type Page struct {
	Config
	cluster  Cluster
	storage  Storage
	process  child.Optional
	accounts *accounts.Store
	backend  atomic.Pointer[backend.Backend] // nil unless it is running

	mu      sync.Mutex // serialises the changes
	serving func()     // stops the backend; nil if it is not running
}

// New returns a Page. It starts nothing.
func New(config Config, cluster Cluster, storage Storage) *Page {
	process := child.Optional{Table: config.Children, Name: child.UI, Title: "the web page"}
	p := &Page{Config: config, cluster: cluster, storage: storage, process: process}
	p.accounts = &accounts.Store{
		Entries: accounts.Monitors(config.Connect), File: config.file("accounts.json"), Machine: config.NodeName, Now: time.Now, Log: config.Log,
		Record: p.record,
	}
	return p
}

// HasFiles reports whether the page was ever started in the data directory.
func (p Config) HasFiles() bool {
	_, err := os.Stat(p.workFile(""))
	return err == nil
}

func (p Config) file(name ...string) string {
	return filepath.Join(p.Dir, model.PageDirName, filepath.Join(name...))
}

// workFile returns a path in the working directory of the page's process.
func (p Config) workFile(name string) string { return p.file("page", name) }

// SaveSettings stores the page's settings in a data directory.
func SaveSettings(dir string, settings model.PageSettings) error {
	return document.RewriteFile(model.PageSettingsFile(dir), settings, 0o600)
}

// Command returns the command of the page's process.
func (p Config) Command(u model.PageSettings) command.Cmd {
	args := []string{
		"ui", "--dir", p.workFile(""), "--user", strconv.Itoa(nobody), "--listen", u.Listen, "--backend", "unix://" + model.SocketFile,
		"--session-key-file", model.KeyFile, "--cluster-id", p.FSID,
	}
	if u.UsesTLS() {
		args = append(args, "--tls-cert", model.CertificateFile)
	}
	if u.URL != "" {
		args = append(args, "--url", u.URL)
	}
	if len(u.Proxies) > 0 {
		args = append(args, "--trust-proxy", strings.Join(u.Proxies, ","))
	}
	return command.Cmd{Name: p.Executable, Args: args}
}

// Run keeps the page's backend, files and process in line with the settings until ctx is done. It does not wait for Ceph, because the page
// is needed most when the cluster does not start.
func (p *Page) Run(ctx context.Context) {
	apply := func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		settings, err := model.ReadPageSettings(p.Dir)
		if err == nil && settings.On {
			err = p.start(ctx, settings)
		}
		return err
	}
	_ = apply() // Retry reports an error that persists
	p.process.Retry(ctx, checkInterval, apply)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopBackend()
}

// start starts the web page. It is idempotent.
func (p *Page) start(ctx context.Context, settings model.PageSettings) error {
	if err := p.writeFiles(settings); err != nil {
		return err
	}
	if err := p.startBackend(ctx); err != nil {
		return err
	}
	return p.process.Start(ctx, p.Command(settings), nil)
}

// Change serves `holdfast ui`. It returns when the page accepts connections, or has stopped.
func (p *Page) Change(ctx context.Context, change model.SettingsChange) (model.Address, error) {
	ctx = context.WithoutCancel(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cluster.IsStopping() {
		return model.Address{}, fault.New(fault.Precondition, "the cluster is stopping: run `holdfast up` first")
	}
	old, err := model.ReadPageSettings(p.Dir)
	if err == nil {
		err = p.createDirs()
	}
	if err == nil && change.EndSessions {
		return model.Address{}, p.newSessionKey()
	}
	if err != nil {
		return model.Address{}, err
	}
	settings, err := changedSettings(old, change)
	if err != nil {
		return model.Address{}, err
	}
	if err := SaveSettings(p.Dir, settings); err != nil {
		return model.Address{}, err
	}
	if old.On && (!settings.On || !slices.Equal(p.Command(old).Args, p.Command(settings).Args)) {
		if err := p.process.Stop(ctx, p.Command(old)); err != nil {
			return model.Address{}, err
		}
	}
	if !settings.On {
		p.stopBackend()
		return model.Address{}, nil
	}
	if err := p.start(ctx, settings); err != nil {
		return model.Address{}, err
	}
	return p.await(ctx, settings)
}

// changedSettings returns the settings with a change applied, or an error if the page could not start with them.
func changedSettings(u model.PageSettings, change model.SettingsChange) (model.PageSettings, error) {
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
	if _, _, err := model.ParseExposure(u.URL, u.Proxies); err != nil {
		return u, err
	}
	if change.Listen != nil {
		u.Listen = *change.Listen
	} else if u.Listen == "" {
		port := defaultPort
		for port < defaultPort+portRange && listen.CheckPort(loopback, port) != nil { // another cluster's page may be using the port
			port++
		}
		u.Listen = net.JoinHostPort(loopback, strconv.Itoa(port))
	}
	address, err := netip.ParseAddrPort(u.Listen)
	if err != nil || address.Port() == 0 {
		return u, fault.New(fault.Invalid, "--listen %q: want IP:PORT, such as 127.0.0.1:%d or 0.0.0.0:%[2]d", u.Listen, defaultPort)
	}
	port := int(address.Port())
	if before, _ := netip.ParseAddrPort(old.Listen); old.On && before.Port() == address.Port() {
		port = 0 // the page itself is using the port
	}
	if err := listen.CheckPort(address.Addr().String(), port); err != nil {
		return u, fmt.Errorf("%w: choose another address with --listen IP:PORT", err)
	}
	return u, nil
}

func (p *Page) await(ctx context.Context, settings model.PageSettings) (model.Address, error) {
	address := model.Address{Listen: settings.Listen, URL: settings.URL, KeyFile: p.workFile(model.KeyFile)}
	err := p.process.Await(ctx, startTimeout, p.Children.Output(child.UI), func(ctx context.Context) error { return ping(ctx, settings) })
	if err != nil {
		return address, err
	}
	scheme, host := "http", settings.Listen
	if settings.UsesTLS() {
		scheme = "https"
		if host, address.Fingerprint, err = p.certificateName(settings); err != nil {
			return address, err
		}
	}
	address.URL = cmp.Or(address.URL, scheme+"://"+host+"/")
	return address, nil
}

// ping waits for an HTTP response, because the port is open before the page accepts login links. A TLS server responds to plain HTTP too,
// with an error.
func ping(ctx context.Context, settings model.PageSettings) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+settings.Listen+"/healthz", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
