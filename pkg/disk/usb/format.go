package usb

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"uuid"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
)

// Subject is the first word of the subject of a plan that formats a disk.
const Subject = "backup-disk"

const (
	kindWipe plan.Kind = "backup-disk-wipe"
	kindMkfs plan.Kind = "backup-disk-mkfs"
	label              = "holdfast-backup"
)

// Formatter plans and performs the formatting of disks. It runs in the agent.
type Formatter struct{ Finder }

// Situation is the state that a plan is for. A dock gives all its disks the same ID, so their contents tell them apart.
type Situation struct {
	Disk     storage.DiskID `json:"disk"`
	Size     storage.Bytes  `json:"size_bytes"`
	Contents []string       `json:"contents"` // each is a kind and a UUID
	// Digest covers the start of the disk and of each partition, where most file systems record that they were mounted or written.
	Digest string `json:"digest"`

	isErased bool // the disk starts with zeros, as it does from the first write of a plan on
}

type formatArgs struct {
	Situation
	UUID string `json:"uuid"` // of the new file system
}

// inspect returns fault.Precondition for a disk that must not be overwritten, together with its state.
func (f Formatter) inspect(ctx context.Context, id storage.DiskID) (d storage.Disk, parts []disk.Inside, now Situation, err error) {
	scanner := disk.NewScanner(f.Disks)
	if d, err = scanner.Find(ctx, id); err != nil {
		return d, nil, now, err
	}
	if parts, err = scanner.Inside(ctx, d); err != nil {
		return d, nil, now, err
	}
	now = Situation{Disk: id, Size: d.Size, Contents: []string{}}
	all := append([]disk.Inside{{Partition: storage.Partition{Name: d.Name, Size: d.Size}, Contents: d.Contents}}, parts...)
	for _, p := range all {
		for _, c := range p.Contents {
			if c.UUID == "" && isSupported(c.Kind) {
				c.UUID = f.tag(ctx, scanner.Path(storage.Disk{Name: p.Name}), "UUID")
			}
			now.Contents = append(now.Contents, strings.TrimSpace(c.Kind+" "+c.UUID))
		}
	}
	if now.Digest, now.isErased, err = digestOf(scanner.Path(d), all); err != nil {
		return d, all, Situation{}, fmt.Errorf("read disk %s: %w", id, err)
	}
	if !isUSB(d) {
		err = fault.New(fault.Precondition, "disk %s (%s) is neither a USB disk nor removable", id, d.Name)
	} else if why := whyInUse(d, all); why != "" {
		err = fault.New(fault.Precondition, "disk %s (%s) is in use: %s", id, d.Name, why)
	}
	return d, all, now, cmp.Or(err, scanner.Overwritable(d))
}

func digestOf(device string, parts []disk.Inside) (digest string, isErased bool, _ error) {
	const span, bootArea = 1 << 20, 1024 // ext4 leaves the boot area empty
	file, err := os.Open(device)
	if err != nil {
		return "", false, err
	}
	defer file.Close()
	sum := sha256.New()
	for i, p := range parts {
		start := make([]byte, min(span, p.Size))
		if _, err := file.ReadAt(start, int64(p.Start)); err != nil {
			return "", false, err
		}
		sum.Write(start)
		isErased = isErased || i == 0 && signature.FirstNonZero(start[:min(bootArea, len(start))]) < 0
	}
	return fmt.Sprintf("%.16x", sum.Sum(nil)), isErased, nil
}

// Plan plans one ext4 file system on a whole disk.
func (f Formatter) Plan(ctx context.Context, id storage.DiskID) (plan.Plan, error) {
	d, parts, now, err := f.inspect(ctx, id)
	if err != nil {
		return plan.Plan{}, err
	}
	args, _ := json.Marshal(formatArgs{now, uuid.NewV4().String()}) // it has only strings and numbers
	step := func(kind plan.Kind, what string) plan.Step {
		return plan.Step{Kind: kind, What: what, Executor: "node", Disks: []plan.DiskID{plan.DiskID(id)}, Args: args}
	}
	p := plan.Plan{
		Subject: Subject + " " + string(id), What: "format it for backups", After: d.Size,
		Disks: []plan.Disk{{ID: plan.DiskID(id), Size: d.Size, Use: plan.Take}},
		Steps: []plan.Step{step(kindWipe, "erase its partitions and file systems"), step(kindMkfs, "create an ext4 file system")},
	}
	for _, part := range parts {
		if len(part.Contents) > 0 {
			p.Notes = append(p.Notes, "this is destroyed: "+part.String())
		}
	}
	p.State, _ = json.Marshal(now)
	if p.Parent, err = plan.Hash(now); err != nil {
		return p, err
	}
	return p.Seal(-1)
}

// Now returns the present state of a plan's disk.
func (f Formatter) Now(ctx context.Context, p plan.Plan) (Situation, error) {
	_, _, now, err := f.inspect(ctx, storage.DiskID(strings.TrimPrefix(p.Subject, Subject+" ")))
	if now.Disk != "" { // the steps refuse a disk that is in use
		err = nil
	}
	return now, err
}

// Fresh returns fault.Precondition if a plan's disk has changed since the plan was created.
func (f Formatter) Fresh(ctx context.Context, p plan.Plan) error {
	now, err := f.Now(ctx, p)
	if err != nil {
		return err
	}
	if hash, err := plan.Hash(now); err != nil || hash == p.Parent {
		return err
	}
	return errChanged(now)
}

func errChanged(now Situation) error {
	return fault.New(fault.Precondition, "disk %s has been used or exchanged since, and has %q: create a new plan", now.Disk, now.Contents)
}

// Registry returns the steps of the plans.
func (f Formatter) Registry() executor.Registry {
	create := func(s plan.Step, _ func(executor.Progress)) (executor.Step, error) {
		step := &formatStep{Formatter: f, kind: s.Kind}
		if err := json.Unmarshal(s.Args, &step.formatArgs); err != nil {
			return nil, fault.New(fault.Invalid, "decode the arguments of step %s: %w", s.Kind, err)
		}
		return step, nil
	}
	return executor.Registry{kindWipe: create, kindMkfs: create}
}

type formatStep struct {
	Formatter
	formatArgs
	kind plan.Kind
}

func (s *formatStep) Check(ctx context.Context) (executor.State, error) {
	_, _, now, err := s.inspect(ctx, s.Disk)
	switch {
	case slices.Contains(now.Contents, "ext4 "+s.UUID): // mke2fs writes the superblock last
		return executor.Done, nil
	case err != nil:
		return executor.Todo, err
	case !s.accepts(now):
		return executor.Todo, errChanged(now)
	case s.kind == kindWipe && len(now.Contents) == 0:
		return executor.Done, nil
	}
	return executor.Todo, nil
}

// accepts reports whether a disk is as it was planned, or as an interrupted step has left it.
func (s *formatStep) accepts(now Situation) bool {
	if now.Size != s.Size {
		return false
	}
	if s.kind == kindWipe && now.Digest == s.Digest && slices.Equal(now.Contents, s.Contents) {
		return true
	}
	isWhole := len(s.Contents) > 0 && slices.Equal(now.Contents, s.Contents) && !slices.Equal(s.Contents, []string{signature.Data})
	hadTable := slices.ContainsFunc(s.Contents, func(c string) bool { return strings.HasPrefix(c, signature.GPT) })
	return now.isErased && (!isWhole || hadTable) && !slices.ContainsFunc(now.Contents, func(c string) bool {
		isRemnant := slices.Contains(s.Contents, c) || c == signature.GPT && hadTable
		return c != signature.Data && (s.kind == kindMkfs || !isRemnant)
	})
}

func (s *formatStep) Do(ctx context.Context) error {
	d, _, _, err := s.inspect(ctx, s.Disk)
	if err != nil {
		return err
	}
	scanner := disk.NewScanner(s.Disks)
	if s.kind == kindWipe {
		return scanner.Wipe(ctx, s.Disk, disk.Token(d))
	}
	args := []string{"-q", "-F", "-m", "0", "-L", label, "-U", s.UUID, scanner.Path(d)}
	if _, err := s.Run.Run(ctx, command.Cmd{Name: "mkfs.ext4", Args: args}); err != nil {
		return fmt.Errorf("create the file system on disk %s: %w", s.Disk, err)
	}
	return nil
}

func (s *formatStep) Verify(ctx context.Context) error {
	state, err := s.Check(ctx)
	if err == nil && state != executor.Done {
		err = fault.New(fault.Precondition, "disk %s has not stored what was written to it", s.Disk)
	}
	return err
}
