package supervisor

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/control/notify"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/settingscopy"
	"github.com/holdfast-storage/holdfast/pkg/machine/shares"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/pkg/web/accounts"
)

const (
	settingsInterval = 30 * time.Second
	settingsTimeout  = 15 * time.Second
)

// settingsSync lets the settings survive this machine: it exchanges the notification targets with the monitors, and keeps the copy on the
// OSDs current.
type settingsSync struct {
	*installation.Installation
	access *installation.CephAccess
	life   *installation.Lifecycle

	copy    *settingscopy.Copy
	targets *notify.Shared
	changed chan struct{}
	mu      sync.Mutex // one update at a time
	failure atomic.Pointer[lastingError]
}

// lastingError is the last of an unbroken series of errors.
type lastingError struct {
	text  string
	since time.Time
}

func newSettingsSync(in *installation.Installation, access *installation.CephAccess, life *installation.Lifecycle) *settingsSync {
	y := &settingsSync{Installation: in, access: access, life: life, changed: make(chan struct{}, 1)}
	y.copy = &settingscopy.Copy{
		Dir: in.Dir, FSID: in.State.FSID, Connect: access.Connect, Log: in.Tools.Log,
		IsRotated: func(id string) bool { return in.SecretFiles().HasSwitched(id) },
		Prefixes:  []string{backups.TargetPrefix, shares.PasswordPrefix, notify.PublishedPrefix, installation.SavedPrefix, accounts.Prefix},
	}
	site := notify.Site{Name: notify.MachineName(), Command: verdict.Facts{Dir: in.Dir}.Command}
	y.targets = &notify.Shared{Directory: notify.Directory{DataDir: in.Dir, Site: site}, Machine: in.State.NodeName, Down: y.downMembers}
	if in.IsMember() {
		y.targets.Machine = in.State.Member
	}
	return y
}

// downMembers chooses the first member by name that is up to send the messages of those that are down.
func (y *settingsSync) downMembers(ctx context.Context) (down []string, isChosen bool) {
	if !y.IsMember() {
		return nil, false
	}
	isChosen = true
	for _, m := range y.Member.Others() {
		if state := y.Member.StateOf(ctx, m); !state.IsUp() && state.Err != nil {
			down = append(down, m.Name)
		} else if m.Name < y.State.Member {
			isChosen = false
		}
	}
	return down, isChosen
}

func (y *settingsSync) update(ctx context.Context) error {
	y.mu.Lock()
	defer y.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, settingsTimeout)
	defer cancel()
	c, err := y.access.Connect(ctx)
	if err != nil {
		return err
	}
	// Only the leader is sure to know a machine that has just joined.
	isGone := func(machine string) bool { return !y.HasMachine(machine) && (!y.IsMember() || y.Member.Leads()) }
	return errors.Join(y.targets.Exchange(ctx, c, isGone), y.copy.Update(ctx))
}

// restore is the startup step after a rescue. If it fails, the loop tries again.
func (y *settingsSync) restore(ctx context.Context) error {
	given, missing := os.ReadFile(settingscopy.RescuedKeyPath(y.Dir))
	if missing != nil {
		given, _ = os.ReadFile(settingscopy.KeyPath(y.Dir)) // from a backup of the data directory
	}
	err := y.update(ctx)
	if err == nil {
		err = y.update(ctx) // the monitors have the notification targets only now
	}
	if now, _ := os.ReadFile(settingscopy.KeyPath(y.Dir)); err != nil {
		y.life.Notify("the backup targets and other settings are not restored yet; this is retried: " + err.Error())
	} else if len(given) > 0 && !slices.Equal(given, now) {
		y.life.Notify("the backup targets, the passwords of SMB users and the notification targets were NOT restored: their key is older " +
			"than the last `holdfast keys rotate`, or their copy is damaged. Repeat the rescue with --keys and a newer export, or set them again")
	}
	return ctx.Err()
}

func (y *settingsSync) run(ctx context.Context) {
	for pause := time.Second; ; {
		select {
		case <-ctx.Done():
			return
		case <-y.changed:
		case <-time.After(pause):
		}
		if !y.life.IsUp() {
			continue
		}
		pause = settingsInterval
		last := cmp.Or(y.failure.Load(), &lastingError{since: time.Now()})
		if err := y.update(ctx); err == nil {
			y.failure.Store(nil)
		} else if ctx.Err() == nil && err.Error() != last.text {
			y.failure.Store(&lastingError{err.Error(), last.since})
			y.Tools.Log.Warn("could not copy the settings for a rescue; will retry", logging.KeyError, err)
		}
	}
}

// whyNotCopied returns "" unless the updates have failed for longer than a restart or a failover takes.
func (y *settingsSync) whyNotCopied() string {
	if last := y.failure.Load(); last != nil && time.Since(last.since) > 5*time.Minute {
		return last.text
	}
	return ""
}

// afterChanges starts an update after each call that may have changed a setting.
func (y *settingsSync) afterChanges(next http.Handler) http.Handler {
	paths := []string{"/v1/backup/", "/v1/shares/", "/v1/notify/", "/v1/keys"}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r)
		if slices.ContainsFunc(paths, func(prefix string) bool { return strings.HasPrefix(r.URL.Path, prefix) }) {
			select {
			case y.changed <- struct{}{}:
			default:
			}
		}
	})
}
