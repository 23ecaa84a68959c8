package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// The commands that run around a backup's snapshot are stored only in a file of the machine that runs them. CSI clients can write to the
// pool with the shared state, and must not get a shell from that.

// CommandsDirName is below the data directory, and not in DirName, which may be deleted.
const CommandsDirName = "backup-commands"

// commandTimeout limits each command.
const commandTimeout = time.Hour

// commandsRef is the place of a volume's commands.
type commandsRef struct {
	Machine string `json:"machine"`
	File    string `json:"file"` // a new name for each change, so that the state and the file change together
}

// commandPair is the content of the file.
type commandPair struct {
	Volume string `json:"volume"`
	Type   string `json:"type"`
	Before string `json:"before,omitempty"`
	After  string `json:"after,omitempty"`
}

// owedSuffix marks a copy of the file that exists from before the first command until the second one has run.
const owedSuffix = ".owed"

func (m *machine) commandPath(name string) string {
	return filepath.Join(m.DataDir, CommandsDirName, filepath.Base(name))
}

func (m *machine) commandFiles() []fs.DirEntry {
	entries, _ := os.ReadDir(filepath.Join(m.DataDir, CommandsDirName)) // the directory may not exist
	return entries
}

func (m *machine) readCommands(name string) (pair commandPair, err error) {
	data, err := os.ReadFile(m.commandPath(name))
	if err == nil && json.Unmarshal(data, &pair) != nil { // the error could quote a password
		err = fault.New(fault.Precondition, "%s is damaged", m.commandPath(name))
	}
	return pair, err
}

func (m *machine) writeCommands(name string, pair commandPair) error {
	data, err := json.Marshal(pair)
	if err = cmp.Or(err, os.MkdirAll(filepath.Join(m.DataDir, CommandsDirName), 0o700)); err != nil {
		return err
	}
	return durable.WriteFile(m.commandPath(name), data, 0o600)
}

// commandsOf returns the commands of a volume that has them on this machine.
func (m *machine) commandsOf(v volumeState) (commandPair, error) {
	pair, err := m.readCommands(v.Commands.File)
	if err == nil && volumeKey(pair.Type, pair.Volume) != v.key() {
		err = errors.New("they belong to another volume")
	}
	if err != nil {
		return commandPair{}, fmt.Errorf("read the volume's commands: %w; set them again with `%s`", err,
			m.Command("volume", "protect", v.Name, "--before", "COMMAND", "--after", "COMMAND"))
	}
	return pair, nil
}

// applyCommands changes a volume's commands, and returns them if this machine has them.
func (m *machine) applyCommands(v *volumeState, request backupapi.ProtectRequest) (pair commandPair, err error) {
	var unknown error
	if on := v.Commands.Machine; on == m.Machine {
		pair, unknown = m.commandsOf(*v)
	} else if on != "" {
		unknown = fault.New(fault.Precondition,
			"the volume's commands are on %s: change them there, or replace both with --before and --after", on)
	}
	switch {
	case request.Before == nil && request.After == nil:
		return pair, nil
	case os.Geteuid() != 0:
		return pair, fault.New(fault.Denied, "only root can set commands")
	case unknown != nil && !v.CommandsLost && (request.Before == nil || request.After == nil):
		return pair, unknown
	}
	pair = commandPair{
		Volume: v.Name, Type: v.Type,
		Before: strings.TrimSpace(*cmp.Or(request.Before, &pair.Before)), After: strings.TrimSpace(*cmp.Or(request.After, &pair.After)),
	}
	v.Commands, v.CommandsLost = commandsRef{}, false
	if pair.Before+pair.After == "" {
		return pair, nil
	}
	v.Commands = commandsRef{Machine: m.Machine, File: rand.Text()}
	if request.DryRun {
		return pair, nil
	}
	return pair, m.writeCommands(v.Commands.File, pair)
}

// noteLostCommands notifies all machines that a volume's commands are gone with their machine, or with its data directory.
func (x hooks) noteLostCommands(ctx context.Context, v volumeState) error {
	var isLost bool
	switch on := v.Commands.Machine; on {
	case "":
		return nil
	case x.Machine:
		_, err := x.commandsOf(v)
		isLost = err != nil
	default:
		isLost = v.CommandsLost || x.HasMachine != nil && !x.HasMachine(on)
	}
	if isLost == v.CommandsLost {
		return nil
	}
	return x.editVolume(ctx, v, func(now *volumeState) {
		if now.Commands == v.Commands {
			now.CommandsLost = isLost
		}
	})
}

// betweenCommands runs work between a volume's commands. The second one also runs if the first one or the work has failed, because it may
// have to release a database.
func (x hooks) betweenCommands(ctx context.Context, v volumeState, work func() error) error {
	x.commanding.RLock()
	defer x.commanding.RUnlock()
	now, err := load[volumeState](ctx, x.store, v.key()) // the backup may have waited for hours
	if err != nil {
		return err
	}
	if now.Commands.Machine == "" {
		return work()
	}
	pair, err := x.commandsOf(now)
	owed := rand.Text() + owedSuffix
	if err == nil {
		err = x.writeCommands(owed, pair)
	}
	if err != nil {
		return err
	}
	if err = x.runCommand(ctx, pair, "before", pair.Before); err == nil {
		err = work()
	}
	return errors.Join(err, x.runCommand(context.WithoutCancel(ctx), pair, "after", pair.After), os.Remove(x.commandPath(owed)))
}

// runCommand passes the command in the environment, because it may contain a password. For the same reason the output is not in the error.
// It goes to a file, which also lets the command leave a program running.
func (x hooks) runCommand(ctx context.Context, pair commandPair, when, text string) error {
	if text == "" {
		return nil
	}
	x.say("%s: running the command %s the snapshot", pair.Volume, when)
	logFile := x.path("commands", pair.Type+"-"+filepath.Base(pair.Volume)+"-"+when+".log")
	if err := os.MkdirAll(filepath.Dir(logFile), 0o700); err != nil {
		return err
	}
	output, err := os.OpenFile(logFile, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer output.Close()
	limited, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	_, err = command.Group{}.Run(limited, command.Cmd{
		Name: "/bin/sh", Args: []string{"-c", `eval "unset HOLDFAST_COMMAND; $HOLDFAST_COMMAND"`}, Dir: "/",
		Env: []string{"HOLDFAST_COMMAND=" + text, "HOLDFAST_VOLUME=" + pair.Volume, "LC_ALL=C.UTF-8"}, Stdout: output, Stderr: output,
	})
	switch {
	case err == nil || ctx.Err() != nil:
		return err
	case limited.Err() != nil:
		return fault.New(fault.Aborted, "the command %s the snapshot was stopped after %s; its output is in %s", when, commandTimeout, logFile)
	}
	return fault.New(fault.Aborted, "the command %s the snapshot has failed with exit status %d; its output is in %s on %s",
		when, command.ExitCode(err), logFile, x.Machine)
}

// cleanUpCommands runs the second commands that a killed supervisor still owes, and removes the files that no volume uses.
func (x hooks) cleanUpCommands(ctx context.Context) (err error) {
	if len(x.commandFiles()) == 0 || !x.commanding.TryLock() {
		return nil
	}
	defer x.commanding.Unlock()
	all, err := x.view(ctx)
	if err != nil {
		return err
	}
	for _, file := range x.commandFiles() {
		if strings.HasSuffix(file.Name(), owedSuffix) {
			pair, failed := x.readCommands(file.Name())
			err = errors.Join(err, failed, x.runCommand(ctx, pair, "after", pair.After))
			if ctx.Err() != nil {
				return err
			}
		} else if len(all.damaged) > 0 || slices.ContainsFunc(all.volumes, func(v volumeState) bool { return v.Commands.File == file.Name() }) {
			continue
		}
		err = errors.Join(err, os.Remove(x.commandPath(file.Name())))
	}
	return err
}
