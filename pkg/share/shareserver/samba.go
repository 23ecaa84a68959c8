package shareserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// samba runs smbd.
type samba struct {
	program
	version   version
	isCurrent bool // no process uses earlier settings

	// The settings that the running processes have loaded.
	conf      []byte
	served    []share.Share
	passwords map[share.User]string
}

// stop also kills the processes of the connections and the RPC helpers, which survive smbd.
func (s *samba) stop() {
	if s.process != nil {
		s.terminate(0)
		killProcesses(func(path string) bool { return strings.Contains(path, "/smbd") || strings.Contains(path, "/samba/") })
	}
}

// apply takes the status of each share's mount, and returns the status of the shares.
func (s *samba) apply(ctx context.Context, spec Spec, volumes map[share.ID]share.Status, mayStart bool) map[share.ID]share.Status {
	wanted, passwords, all := spec.With(share.SMB), passwordsOf(spec), map[share.ID]share.Status{}
	var served []share.Share
	for _, one := range wanted {
		status := volumes[one.ID]
		if !slices.ContainsFunc(one.SMB.Users(), func(name string) bool { return passwords[*spec.User(name)] != "" }) {
			status = unavailable(errors.New("it needs a user who has a password"))
		}
		all[one.ID] = status
		if status.Responds() || status.Reason == reasonStalled {
			served = append(served, one)
		}
		mayStart = mayStart && status.State != share.Starting // a client that reconnects gives up if its share is missing
	}
	if len(wanted) == 0 {
		s.stop()
		s.isCurrent, s.failure = true, nil
		return nil
	}
	listening, conflict := checkPort(share.SMB, spec.Address.Addr(), s.pid())
	if s.fail(cmp.Or(s.checkExit(), conflict)) || s.isReplaced() || len(served) == 0 {
		s.stop()
	}
	if s.isDue() && len(served) > 0 {
		s.version = readVersion(ctx, "smbd", "--version")
	}
	err := s.load(ctx, spec, served)
	s.isCurrent = err == nil
	if err == nil && conflict == nil && mayStart && s.isDue() && len(served) > 0 {
		s.start()
	}
	status := s.probe(ctx, sambaCommand("smbcontrol", "smbd", "ping"))
	if err != nil {
		status = worst(status, starting("Samba has not loaded the settings: "+err.Error()))
	} else if !listening {
		status = worst(status, starting("smbd is not listening yet"))
	}
	for id := range all {
		all[id] = worst(all[id], status)
	}
	return all
}

func (s *samba) start() {
	if !s.fail(cmp.Or(CheckPackages(share.SMB), os.RemoveAll(sambaDir), os.MkdirAll(sambaDir+"/private", 0o755))) {
		s.launch(sambaCommand("smbd", "--foreground", "--no-process-group", "--debug-stdout"))
	}
}

// load writes the settings. Samba checks a user's rights only at a login, so load disconnects the users whose rights have changed.
func (s *samba) load(ctx context.Context, spec Spec, served []share.Share) error {
	conf, passwords := sambaConfig(spec, served, s.version), passwordsOf(spec)
	if err := cmp.Or(writeUsers(spec), durable.WriteIfChanged(sambaConf, conf, 0o644)); err != nil {
		return err
	}
	if s.isRunning() && (!bytes.Equal(conf, s.conf) || !maps.Equal(passwords, s.passwords)) {
		if _, err := run(ctx, sambaCommand("smbcontrol", "smbd", "reload-config")); err != nil {
			return err
		}
		if err := s.disconnect(ctx, served, passwords); err != nil {
			return err
		}
	}
	s.conf, s.served, s.passwords = conf, served, passwords
	return nil
}

// disconnect stops the processes of connections. If only a share were closed, Linux 6.1 would never connect to it again, and could hang.
func (s *samba) disconnect(ctx context.Context, served []share.Share, passwords map[share.User]string) error {
	now, err := readConnections(ctx)
	if err != nil {
		return err
	}
	var outdated []session
	for _, old := range s.served {
		i := slices.IndexFunc(served, func(one share.Share) bool { return one.ID == old.ID })
		for _, c := range now.to(old.Name) {
			if i < 0 || rightsOf(c.User, old) != rightsOf(c.User, served[i]) || served[i].HasRawNames && !old.HasRawNames {
				outdated = append(outdated, c)
			}
		}
	}
	for _, c := range now.Sessions {
		for user, hash := range s.passwords {
			if user.UID == c.UID && passwords[user] != hash {
				outdated = append(outdated, c)
			}
		}
	}
	for _, c := range outdated {
		if c.Server.PID > 1 {
			_ = unix.Kill(c.Server.PID, unix.SIGTERM) // it may have exited
		}
	}
	return nil
}

// rightsOf includes the right to cache files.
func rightsOf(user string, s share.Share) [3]bool {
	return [3]bool{slices.Contains(s.SMB.Users(), user), slices.Contains(s.SMB.Write, user), s.SMB.TimeMachine}
}

// connections is the output of smbstatus.
type connections struct {
	Sessions map[string]session `json:"sessions"`
	Trees    map[string]struct {
		Share   string `json:"service"`
		Session string `json:"session_id"`
	} `json:"tcons"`
}

type session struct {
	User    string `json:"username"`
	UID     int    `json:"uid"`
	Machine string `json:"remote_machine"`
	Server  struct {
		PID int `json:"pid,string"`
	} `json:"server_id"`
}

func readConnections(ctx context.Context) (c connections, err error) {
	for _, part := range []string{"--shares", "--processes"} { // they exclude each other, and the default adds all open files
		out, err := run(ctx, sambaCommand("smbstatus", "--json", part))
		if err = cmp.Or(err, json.Unmarshal(out, &c)); err != nil {
			return c, fmt.Errorf("list Samba's clients: %w", err)
		}
	}
	return c, nil
}

// to returns the sessions that have a share open.
func (c connections) to(name string) (list []session) {
	for _, tree := range c.Trees {
		if one, exists := c.Sessions[tree.Session]; exists && strings.EqualFold(tree.Share, name) {
			list = append(list, one)
		}
	}
	return list
}

func (s *samba) listClients(ctx context.Context, config share.Config) (map[share.ID][]string, error) {
	all := map[share.ID][]string{}
	if !s.isRunning() {
		return all, nil
	}
	now, err := readConnections(ctx)
	for _, one := range config.With(share.SMB) {
		for _, c := range now.to(one.Name) {
			all[one.ID] = append(all[one.ID], c.User+"@"+c.Machine)
		}
	}
	return all, err
}
