package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

const (
	// repeatLimit is how long a command may keep failing after its first failure and after the end of the fault.
	repeatLimit = 3 * time.Minute
	// calmRepeatLimit applies without a fault. A concurrent step, or the work that a killed command has started, can be in the way.
	calmRepeatLimit = time.Minute
	repeatInterval  = 5 * time.Second
	statusLimit     = 10 * time.Second
)

var (
	errKilled = errors.New("killed")
	// tokenPattern matches the token in the output of a dry run or a preview.
	tokenPattern = regexp.MustCompile(`(?:--token|with the token) (?:'([^']+)'|([\w.-]*\w))`)
)

// userCommand is a command that must succeed in the end.
type userCommand struct {
	on    *machine
	args  []string
	input string
	// preview has the additional arguments with which the command prints the token that it needs, or is nil.
	preview []string
	// kill is the time after which the first attempt is killed, or 0.
	kill time.Duration
	// isDone reports whether an interrupted attempt has done the work, so that the next one may be refused. It may be nil.
	isDone func() bool
}

var dryRun = []string{"--dry-run"}

func holdfastOn(m *machine, args ...string) userCommand {
	return userCommand{on: m, args: append([]string{"holdfast"}, args...)}
}

func (c userCommand) String() string { return c.on.name + "# " + strings.Join(c.args, " ") }

func (c userCommand) killedAfter(d time.Duration) userCommand { c.kill = d; return c }
func (c userCommand) confirmed() userCommand                  { c.preview = dryRun; return c }
func (c userCommand) unless(isDone func() bool) userCommand   { c.isDone = isDone; return c }

// exec runs a program once, and kills it after the limit. An error includes the program's output.
func (r *randomRun) exec(m *machine, limit time.Duration, input string, args ...string) (stdout, stderr string, err error) {
	j := m.start(input, args...)
	if !r.await(j.exited, limit) {
		j.kill()
		return "", "", fmt.Errorf("%w after %s: %s", errKilled, limit, j.stderr.String())
	}
	if stdout, stderr, err = j.wait(); err != nil {
		err = fmt.Errorf("%w: %s", err, strings.TrimSpace(stdout+stderr))
	}
	return stdout, stderr, err
}

// attempt runs a command once.
func (r *randomRun) attempt(c userCommand) (stdout string, err error) {
	args, limit := c.args, commandLimit
	if c.preview != nil {
		stdout, stderr, err := r.exec(c.on, limit, "", slices.Concat(args, c.preview)...)
		if err != nil {
			return "", err
		}
		if token := tokenPattern.FindStringSubmatch(stdout + stderr); token != nil { // a change that has started needs none
			args = append(slices.Clone(args), "--token", token[1]+token[2])
		}
	}
	if c.kill > 0 {
		limit = c.kill
	}
	stdout, _, err = r.exec(c.on, limit, c.input, args...)
	return stdout, err
}

// do repeats a command until it succeeds, and returns its output. If it keeps failing, the run stops with a violation.
func (r *randomRun) do(c userCommand) string {
	start := r.now()
	stdout, err := r.attempt(c)
	if err == nil {
		return stdout
	}
	r.repeated++
	c.kill = 0
	for failed, last := r.now(), ""; err != nil && r.now() < r.repeatDeadline(failed); {
		if err.Error() != last {
			last = err.Error()
			r.note("  # %s: %s", c, last)
		}
		if !errors.Is(err, errKilled) && !r.removeTakenMount(c.on, err.Error()) {
			r.sleep(repeatInterval)
		}
		if stdout, err = r.attempt(c); err != nil && c.isDone != nil && c.isDone() {
			err = nil
		}
	}
	r.record(model.Event{Kind: model.Repeat, Start: start, OK: err == nil, Text: fmt.Sprintf("%s: %v", c, err)})
	if err != nil {
		r.check()
	}
	return stdout
}

func (r *randomRun) repeatDeadline(firstFailure time.Duration) time.Duration {
	if r.fault == nil {
		return firstFailure + calmRepeatLimit
	}
	return max(firstFailure, r.fault.until) + repeatLimit
}

// removeTakenMount follows a refusal that proposes to unmount a volume which another machine has taken.
func (r *randomRun) removeTakenMount(m *machine, refusal string) bool {
	found := mountAdvice.FindStringSubmatch(commandOf(refusal))
	if found == nil || found[1] != "umount" {
		return false
	}
	p, wasCalm := r.mountOn(m, found[2]), r.fault == nil
	return p != nil && p.isTaken && r.follow(m, refusal, func() bool { return wasCalm && r.fault == nil })
}

// status returns false if the machine's status cannot be read.
func (r *randomRun) status(m *machine) (s statusapi.Status, ok bool) {
	stdout, _, _ := r.exec(m, statusLimit, "", "holdfast", "status", "-o", "json")
	return s, json.Unmarshal([]byte(stdout), &s) == nil
}

func describeChecks(s statusapi.Status) string {
	var list []string
	for _, c := range s.Checks {
		if c.Severity != health.Info {
			list = append(list, c.Code+" "+c.Message)
		}
	}
	return fmt.Sprintf("%s, %s; %s; writes: %s", s.State, s.Health, strings.Join(list, "; "), s.Verdict.Writes)
}

// lists returns a function that reports whether a command such as `volume list` works, and has or lacks a name as wanted.
func (r *randomRun) lists(m *machine, name string, wanted bool, args ...string) func() bool {
	return func() bool {
		stdout, err := r.attempt(holdfastOn(m, slices.Concat(args, []string{"list", "-o", "name"})...))
		return err == nil && slices.Contains(strings.Fields(stdout), name) == wanted
	}
}
