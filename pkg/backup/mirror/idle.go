package mirror

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"time"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
)

// Taking a mirror's lease is a write. So a pass first reads what job.tend would decide by, and leaves a mirror alone while that is what it
// was before the last run.

// idleLimit ends that for the decisions that only depend on the time, and for older snapshots that a user has deleted.
const idleLimit = 15 * time.Minute

// tended describes the last successful run of job.tend.
type tended struct {
	at     time.Time
	inputs [sha256.Size]byte
}

func (x *session) tendUnlessIdle(ctx context.Context, v view, m mirror) error {
	j := &job{access: x.access, m: m, peer: v.peer(m.Peer)}
	inputs, mayRest := j.readInputs(ctx)
	stored, _ := x.tended.LoadAndDelete(m.key())
	run, _ := stored.(tended)
	if !mayRest || run.inputs != inputs || retention.Elapsed(run.at, x.Now(), idleLimit) {
		run = tended{x.Now(), inputs}
		if err := x.withMirror(ctx, m.key(), false, (*job).tend); err != nil {
			return err
		}
	}
	x.tended.Store(m.key(), run)
	return nil
}

// readInputs reports false unless both sides are settled, and no transfer is due.
func (j *job) readInputs(ctx context.Context) (sum [sha256.Size]byte, mayRest bool) {
	m := j.m
	opposite := map[role]role{primary: standby, standby: primary}[m.Role]
	if opposite == "" || j.peer == nil || m.Error+m.ExpiryError != "" || m.Stopped || m.Transfer != nil || m.NeedsConsent {
		return sum, false
	}
	if _, err := j.links.client(m.Peer); err != nil || j.findVolume(ctx) != nil || j.volume == nil || m.Role == primary && j.isDue() {
		return sum, false
	}
	newest, err := j.volumes.Record(ctx, m.driver(), record.KindSnapshot, m.newest().Name)
	if err != nil {
		return sum, false
	}
	other, err := j.askPeer(ctx)
	text, unencodable := json.Marshal([]any{m, j.peer, j.volume.Record, newest, j.period(), other})
	return sha256.Sum256(text), err == nil && unencodable == nil && other.Role == opposite && !other.IsLocked
}
