package backups

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
)

// access has the connections of one job or call, and reads and changes the stored state.
type access struct {
	*machine
	store

	csi      *csiclient.Client
	progress func(string)
	changed  atomic.Bool
	// newUsers are the S3 users that this call has restored.
	newUsers []string
	// refresh reads the state for the status.
	refresh func(context.Context) (view, error)
}

// session has the parts that one job or call can use. Each part uses only those that are its fields.
type session struct {
	*access

	temporaries  temporaries
	repositories repositories
	restorer     restorer
	saver        saver
	scheduler    scheduler
}

func newSession(a *access) *session {
	return &session{a, temporaries{a}, newRepositories(a), newRestorer(a), newSaver(a), newScheduler(a)}
}

func newRepositories(a *access) repositories { return repositories{a, temporaries{a}} }
func newRestorer(a *access) restorer         { return restorer{a, temporaries{a}, newRepositories(a)} }
func newSaver(a *access) saver               { return saver{a, temporaries{a}, newRepositories(a), hooks{a}} }
func newScheduler(a *access) scheduler {
	return scheduler{a, temporaries{a}, newRepositories(a), hooks{a}}
}

// temporaries creates and removes the snapshots, clones and mounts that a backup or a restore needs for a while.
type temporaries struct{ *access }

// hooks runs the user's commands before and after a snapshot.
type hooks struct{ *access }

// repositories adds, opens, lists and prunes the targets.
type repositories struct {
	*access

	temporaries temporaries
}

// restorer chooses a backup, and reads or restores it.
type restorer struct {
	*access

	temporaries  temporaries
	repositories repositories
}

// saver backs volumes up, and tests the backups.
type saver struct {
	*access

	temporaries  temporaries
	repositories repositories
	hooks        hooks
}

// scheduler stores the rules of volumes, and takes and expires their snapshots.
type scheduler struct {
	*access

	temporaries  temporaries
	repositories repositories
	hooks        hooks
}
