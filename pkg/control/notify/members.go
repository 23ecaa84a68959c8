package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// A target belongs to the machine on which it was added. That machine publishes it in the monitors, so that another member can send while
// it is down, and so that the target survives its machine. Each member has a copy, because there may be no quorum when it must send.

// PublishedPrefix is followed by MACHINE/NAME in the monitors' key-value store.
const PublishedPrefix = "holdfast/notify/"

const (
	// publishedFile lists the targets that this directory has published. It distinguishes a removed target from one lost in a reinstallation.
	publishedFile = ".published"
	othersFile    = ".others"
	// handBack is how long a member keeps sending after the owner has returned, so that it reports the end of the outage too.
	handBack = 5 * time.Minute
)

// Shared is the Store of a supervisor: its Directory, and the targets for which it stands in.
type Shared struct {
	Directory
	Machine string
	// Down returns the other members that are down, and whether this one should send for them.
	Down func(context.Context) (machines []string, isChosen bool)

	mu      sync.Mutex
	covered map[string]time.Time // when this member last stood in for a machine
}

// Targets implements Store.
func (s *Shared) Targets(ctx context.Context) ([]Target, error) {
	list, err := s.Directory.Targets(ctx)
	others := s.OfOtherMachines()
	if err != nil || len(others) == 0 {
		return list, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.covered == nil {
		s.covered = map[string]time.Time{}
	}
	down, isChosen := s.Down(ctx)
	var served []Target // by members that are up
	for machine, targets := range others {
		if slices.Contains(down, machine) && isChosen {
			s.covered[machine] = time.Now()
		} else if !slices.Contains(down, machine) && time.Since(s.covered[machine]) > handBack {
			served = append(served, targets...)
		}
	}
	for _, machine := range slices.Sorted(maps.Keys(others)) {
		for _, t := range others[machine] {
			if time.Since(s.covered[machine]) <= handBack && !t.isAmong(list) && !t.isAmong(served) {
				t.Name = freeName(t.Name, list)
				list = append(list, t)
			}
		}
	}
	return list, nil
}

// isPortable is false for a heartbeat, which stands for its own machine, and for a server on that machine's loopback address.
func (t Target) isPortable() bool {
	server := t.Server
	if u, err := url.Parse(t.URL.Reveal()); err == nil && t.Type != Mail {
		server = net.JoinHostPort(u.Hostname(), "80")
	}
	return t.Err == nil && t.Type != Heartbeat && !jsonrpc.IsLocal(server)
}

// isAmong reports whether another target has the same recipients.
func (t Target) isAmong(list []Target) bool {
	return slices.ContainsFunc(list, func(other Target) bool {
		return t.Type == other.Type && t.URL.Reveal() == other.URL.Reveal() && t.Token.Reveal() == other.Token.Reveal() &&
			reflect.DeepEqual(t.To, other.To)
	})
}

func freeName(name string, taken []Target) string {
	free := name
	for n := 2; slices.ContainsFunc(taken, func(t Target) bool { return t.Name == free }); n++ {
		free = fmt.Sprintf("%.36s-%d", name, n)
	}
	return free
}

// OfOtherMachines returns the targets of the other members for which this one can stand in, by machine.
func (d Directory) OfOtherMachines() map[string][]Target {
	var files map[string]string
	data, _ := os.ReadFile(d.path(othersFile))
	_ = json.Unmarshal(data, &files) // the next Exchange writes the file again
	all := map[string][]Target{}
	for _, key := range slices.Sorted(maps.Keys(files)) {
		machine, name, _ := strings.Cut(key, "/")
		all[machine] = append(all[machine], d.decodeTarget(name, []byte(files[key])))
	}
	return all
}

// Exchange publishes this machine's targets, restores those that it has lost, and copies those of the others. It takes over the targets of
// the machines for which isGone returns true.
func (s *Shared) Exchange(ctx context.Context, c commands.Conn, isGone func(machine string) bool) error {
	stored, err := commands.ConfigKeyDump(ctx, c, PublishedPrefix)
	if err != nil {
		return fmt.Errorf("read the cluster's notification targets: %w", err)
	}
	own, others := map[string]string{}, map[string]string{}
	var orphans []string
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		switch machine, name, _ := strings.Cut(strings.TrimPrefix(key, PublishedPrefix), "/"); {
		case CheckName(name) != nil:
		case machine == s.Machine:
			own[name] = stored[key]
		case !s.decodeTarget(name, []byte(stored[key])).isPortable(): // only its own machine can use it, also after joining again
		case isGone(machine):
			orphans = append(orphans, key)
			err = errors.Join(err, s.adopt(ctx, name, stored[key]))
		default:
			others[machine+"/"+name] = stored[key]
		}
	}
	if err := errors.Join(err, s.writeIndex(othersFile, others), s.publish(ctx, c, own)); err != nil {
		return err
	}
	for _, key := range orphans {
		err = errors.Join(err, commands.ConfigKeyRemove(ctx, c, key))
	}
	return err
}

func (s *Shared) adopt(ctx context.Context, name, content string) error {
	own, err := s.Directory.Targets(ctx)
	if t := s.decodeTarget(name, []byte(content)); err != nil || t.isAmong(own) {
		return err
	}
	return s.writeTarget(freeName(name, own), []byte(content))
}

func (s *Shared) publish(ctx context.Context, c commands.Conn, stored map[string]string) error {
	known := map[string]string{}
	data, _ := os.ReadFile(s.path(publishedFile))
	_ = json.Unmarshal(data, &known) // without it, all targets are restored
	for name, content := range stored {
		_, wasPublished := known[name]
		switch _, err := os.Stat(s.path(name + targetSuffix)); {
		case !errors.Is(err, fs.ErrNotExist):
		case wasPublished:
			if err := commands.ConfigKeyRemove(ctx, c, PublishedPrefix+s.Machine+"/"+name); err != nil {
				return err
			}
		default:
			if err := s.writeTarget(name, []byte(content)); err != nil {
				return err
			}
		}
	}
	targets, err := s.Directory.Targets(ctx)
	if err != nil {
		return err
	}
	names := map[string]string{}
	for name := range known { // a target that was removed during this call is withdrawn by the next one
		if _, isStored := stored[name]; isStored {
			names[name] = ""
		}
	}
	for _, t := range targets {
		names[t.Name] = ""
	}
	err = s.writeIndex(publishedFile, names)
	for _, t := range targets {
		if content, unread := os.ReadFile(s.path(t.Name + targetSuffix)); err == nil && unread == nil && t.Err == nil &&
			string(content) != stored[t.Name] {
			err = commands.ConfigKeySetSecret(ctx, c, PublishedPrefix+s.Machine+"/"+t.Name, storage.NewSecret(string(content)))
		}
	}
	return err
}

// writeIndex creates no file for an empty map.
func (d Directory) writeIndex(name string, content map[string]string) error {
	if _, err := os.Stat(d.path(name)); err != nil && len(content) == 0 {
		return nil
	}
	data, err := json.Marshal(content)
	if err == nil {
		err = d.create()
	}
	if err != nil {
		return err
	}
	return durable.WriteIfChanged(d.path(name), data, 0o600)
}

func (d Directory) create() error {
	if _, err := os.Stat(d.path("")); err == nil {
		return nil
	}
	if err := errors.Join(os.Mkdir(d.path(""), 0o700), durable.SyncDir(d.DataDir)); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("create the directory for notification targets: %w", err)
	}
	return nil
}
