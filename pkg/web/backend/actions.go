package backend

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	actionTimeout = 2 * time.Minute
	// proposalWait is how long an action waits for its proposal to appear. An agent forwards a proposal to the coordinators within a second.
	proposalWait   = 10 * time.Second
	maxLabelLength = 40
)

// Act implements model.Backend. An action continues if the browser disconnects.
func (b *Backend) Act(ctx context.Context, a model.Action) (result model.Result, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), actionTimeout)
	defer cancel()
	b.inUse.RLock()
	defer b.inUse.RUnlock()
	if b.closed {
		return result, errClosed()
	}
	if a.Verb == model.RememberBrowser || a.Verb == model.RenewBrowser || a.Verb == model.ForgetBrowser {
		return result, b.history.changeBrowser(ctx, a, time.Now())
	}
	if a.Verb == model.LogIn {
		return b.logIn(ctx, a)
	}
	if len(a.Seen) > 0 {
		b.editing.Lock()
		defer b.editing.Unlock()
	}
	before := b.overview(ctx)
	if a.Verb == model.RepeatJob {
		if a, err = b.repetitionOf(a); err != nil {
			return result, err
		}
	}
	switch a.Verb {
	case model.CancelJob:
		return result, b.cancelJob(ctx, a)
	case model.Approve, model.Pause, model.Resume, model.Cancel:
		err = b.changePlan(ctx, &before, a)
	case model.PlanBalance:
		result, err = b.planBalance(ctx, a.User)
	case model.Label:
		result, err = b.label(ctx, &before, a)
	default:
		result, err = b.delegate(ctx, a)
	}
	if text := describe(&before, a, result); err == nil && text != "" {
		b.Record(ctx, a.User, text)
	}
	b.invalidate()
	if err == nil && result.Plan != "" {
		err = b.awaitProposal(ctx, result.Plan)
	} else if err == nil && !a.Verb.IsBasic() && !a.Verb.ChangesOwnLogin() { // the next page's forms depend on the result
		wait, cancel := context.WithTimeout(ctx, proposalWait)
		defer cancel()
		b.cluster.await(wait)
		b.storage.await(wait)
	}
	return result, err
}

func (b *Backend) delegate(ctx context.Context, a model.Action) (model.Result, error) {
	task, err := b.prepare(ctx, a)
	switch {
	case errors.Is(err, ErrNoTask):
		return b.config.Act(ctx, a)
	case err != nil:
		return model.Result{}, err
	}
	return b.runTask(ctx, task, a)
}

func (b *Backend) invalidate() {
	b.cluster.invalidate()
	b.nodes.invalidate()
	b.plans.invalidate()
	b.storage.invalidate()
}

func (b *Backend) awaitProposal(ctx context.Context, id plan.ID) error {
	ctx, cancel := context.WithTimeout(ctx, proposalWait)
	defer cancel()
	err := wait.Until(ctx, minPause/4, func() (bool, error) {
		b.plans.invalidate()
		o := b.overview(ctx)
		p, found := o.Plan(id)
		return found && !p.Over, nil
	})
	if err != nil {
		return fault.New(fault.Unavailable, "plan %s was created, but the coordinators do not list it as a proposal yet: "+
			"look for it on the Plans page, or read the agent's log", id)
	}
	return nil
}

// describe returns the text of an action's event. The coordinators record the actions on their plans themselves.
func describe(o *model.Overview, a model.Action, result model.Result) string {
	volume := a.Volume
	if i := slices.IndexFunc(o.Storage.Volumes, func(v model.Volume) bool { return v.HasID(a.Volume) }); i >= 0 {
		volume = o.Storage.Volumes[i].Name
	}
	switch a.Verb {
	case model.CreateVolume:
		return fmt.Sprintf("created volume %s of %s", a.Name, a.Size)
	case model.GrowVolume:
		return fmt.Sprintf("expanded volume %s to %s", volume, a.Size)
	case model.SnapshotVolume:
		return fmt.Sprintf("created snapshot %s of volume %s", cmp.Or(cmp.Or(result.Args...), a.Name), volume)
	case model.Locate:
		return fmt.Sprintf("located disk %s", cmp.Or(a.Disks...))
	case model.PlanStack, model.PlanAdd, model.PlanReplace, model.PlanOSD, model.PlanNewDisk, model.PlanFormat:
		return fmt.Sprintf("proposed a plan for the disks %s", a.Disks)
	case model.TestTarget:
		return "sent a test message to " + a.Name
	}
	if p, found := o.Plan(a.Plan); found && p.Local {
		return fmt.Sprintf("%s: %s", p.ID, a.Verb)
	}
	return ""
}

func (b *Backend) changePlan(ctx context.Context, o *model.Overview, a model.Action) error {
	p, found := o.Plan(a.Plan)
	if !found || p.Body == nil {
		return fault.New(fault.NotFound, "plan %s no longer exists: create a new plan", a.Plan)
	}
	if id, formats := p.FormattedDisk(); formats && (a.Verb == model.Approve || a.Verb == model.Resume) {
		again := model.Action{Verb: model.PlanFormat, Disks: []storage.DiskID{id}}
		if _, err := b.prepare(ctx, again); !errors.Is(err, ErrNoTask) { // the disk may have become a target
			return err
		}
	}
	token := ""
	if a.Verb == model.Approve {
		if p.Approval != "" {
			return fault.New(fault.Denied, "nothing was approved; %s", p.Approval)
		}
		for _, stake := range o.Stakes(p) {
			if err := stake.Check(a.Typed[stake.ID]); err != nil {
				return err
			}
		}
		token = p.Body.Token()
	}
	if p.Local {
		return b.config.OrderLocal(ctx, p, a.Verb, token)
	}
	verb := map[model.Verb]v1.ChangePlanRequest_Verb{
		model.Approve: v1.ChangePlanRequest_VERB_APPROVE, model.Pause: v1.ChangePlanRequest_VERB_PAUSE,
		model.Resume: v1.ChangePlanRequest_VERB_RESUME, model.Cancel: v1.ChangePlanRequest_VERB_CANCEL,
	}[a.Verb]
	client, err := b.config.Coordinators(ctx, a.User)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, coordinatorTimeout)
	defer cancel()
	_, err = client.ChangePlan(ctx,
		&v1.ChangePlanRequest{Id: string(p.ID), Verb: verb, Token: token, Why: "paused by " + a.User, Key: rand.Text()})
	return err
}

func (b *Backend) planBalance(ctx context.Context, user string) (model.Result, error) {
	client, err := b.config.Coordinators(ctx, user)
	if err != nil {
		return model.Result{}, err
	}
	defer client.Close()
	p, err := coordinatorapi.Once(ctx, client, func(ctx context.Context, leader api, o ...coordinatorapi.CallOption) (*v1.Plan, error) {
		return leader.PlanRebalance(ctx, &v1.PlanRebalanceRequest{}, o...)
	})
	if err != nil {
		return model.Result{}, err
	}
	proposed, err := plan.Parse(p.GetPlan())
	if err == nil && len(proposed.Steps) == 0 {
		err = fault.New(fault.Precondition, "no plan was created, because the OSDs are already balanced as well as possible")
	}
	return model.Result{Plan: proposed.ID}, err
}

func (b *Backend) label(ctx context.Context, o *model.Overview, a model.Action) (none model.Result, _ error) {
	node, _ := o.Node(a.Node)
	if len(a.Disks) != 1 {
		return none, fault.New(fault.Invalid, "select one disk")
	}
	disk, found := node.Disk(string(a.Disks[0]))
	if !found {
		return none, fault.New(fault.NotFound, "there is no disk %s on %s", a.Disks[0], a.Node)
	}
	name := strings.TrimSpace(a.Name)
	if utf8.RuneCountInString(name) > maxLabelLength || strings.ContainsFunc(name, unicode.IsControl) {
		return none, fault.New(fault.Invalid, "a disk's name must be on one line and have at most %d characters", maxLabelLength)
	}
	return b.runTask(ctx, Task{
		Title: fmt.Sprintf("named disk %s %q", a.Disks[0], a.Name), Current: model.DiskSettings(disk),
		Run: func(ctx context.Context, _ func(string)) (model.Result, error) {
			return none, b.history.label(ctx, labelKey(a.Node, a.Disks[0]), name)
		},
	}, a)
}

// CertificateName returns the name under which the coordinators record a user of the page.
func CertificateName(user string) string {
	if user == "" {
		return "ui"
	}
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(".-_@", r) {
			return '_'
		}
		return r
	}, user) + "@ui"
}
