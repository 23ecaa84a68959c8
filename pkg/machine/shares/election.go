package shares

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

const (
	// leaseTime is how long a holder keeps the address after it has started to read a state in which it holds the shares.
	leaseTime = 9 * time.Second
	// challengeTime exceeds leaseTime by more than the kernel needs to remove an expired address.
	challengeTime = leaseTime + 2*time.Second
)

// election chooses the holder, without any writes while it works and without comparing the clocks of machines.
//
// A machine that gets no report from the holder stores a challenge. A holder that works removes it, so a wrong suspicion is harmless. No
// lease starts while the challenge is stored. A machine that has seen the same challenge for challengeTime therefore knows that the holder
// has lost the address, and takes over.
type election struct {
	machine   string
	challenge uint64
	since     time.Time // when this machine first saw the challenge
}

// candidate is a machine's knowledge in an election.
type candidate struct {
	canServe       func() bool
	suspectsHolder bool
	isHolderGone   bool // the holder is not one of the other members
}

func isHeldBy(s state, machine string) bool { return s.Holder == machine && s.Challenge == 0 }

// release lets any machine take over at once. The holder must have removed the address.
func release(s *state, machine string) error {
	if s.Holder != machine || !s.Address.IsValid() {
		return sharestore.ErrUnchanged
	}
	s.Holder, s.Challenge = "", 0
	return nil
}

// step takes a state that was just read, and returns the state after this machine's move.
func (e *election) step(ctx context.Context, st sharestore.Store, now state, c candidate) (state, error) {
	e.observe(now)
	next := now
	switch {
	case isHeldBy(now, e.machine):
		return now, nil
	case now.Holder == e.machine, now.Holder == "":
		next.Holder, next.Challenge = e.machine, 0
	case !now.Address.IsValid() && !c.isHolderGone: // clients would not find another machine
		return now, nil
	case now.Challenge == 0 && c.suspectsHolder:
		next.Challenge = now.Serial
	case now.Challenge != 0 && time.Since(e.since) > challengeTime:
		next.Holder, next.Challenge = e.machine, 0
	default:
		return now, nil
	}
	if !c.canServe() {
		return now, nil
	}
	next, err := st.Swap(ctx, next)
	if err == nil {
		e.observe(next)
	}
	return next, err
}

func (e *election) observe(now state) {
	if now.Challenge != e.challenge {
		e.challenge, e.since = now.Challenge, time.Now()
	}
}
