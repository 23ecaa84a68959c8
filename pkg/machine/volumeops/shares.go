package volumeops

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// This file handles the share of a volume during other operations.

// listTimeout is longer than the supervisor waits for the shares' server.
const listTimeout = 30 * time.Second

// sharesOf returns the protocols of a volume's share, which may be paused. It returns none if the supervisor cannot be reached, as on a
// client's machine.
func (o Volumes) sharesOf(ctx context.Context, v csiclient.Volume) []shareapi.Endpoint {
	if o.Supervisor == nil || v.Driver != storage.CephFS {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	all, _ := shareapi.List.Call(ctx, o.Supervisor, jsonrpc.None{}) // the volume's publication still protects the share
	return all.OfVolume(v.Name)
}

// MountWarnings describes what the volume's share means for the programs on a writable mount.
func (o Volumes) MountWarnings(ctx context.Context, v csiclient.Volume) (warnings []string) {
	if !slices.Contains(v.Nodes, share.Node) {
		return nil
	}
	endpoints := o.sharesOf(ctx, v)
	for _, e := range endpoints {
		warnings = append(warnings, fmt.Sprintf("the volume is also share %s: %s", e.Name, share.Share{SMB: e.SMB}.LockLimit(e.Protocol)))
		if e.OpensPrivateFiles {
			warnings = append(warnings, "no file on this volume stays private: the users of share "+e.Name+" get access to all of them")
		}
	}
	if len(endpoints) == 0 {
		return []string{"the volume is also shared over the network, and those clients do not see all locks of programs on this mount"}
	}
	return warnings
}

// RollbackWarnings describes what a rollback means for the volume's mirror, and for the clients of its share.
func (o Volumes) RollbackWarnings(ctx context.Context, v csiclient.Volume) (warnings []string) {
	if m := o.mirrorOf(ctx, v.Driver, v.Name); m.Peer != "" {
		warnings = append(warnings, sendsAllAgain(m))
	}
	for _, e := range o.sharesOf(ctx, v) {
		clients := "; no client is connected"
		if e.Clients == nil {
			clients = ", which disconnects its clients and loses their unsaved changes"
		} else if len(e.Clients) > 0 {
			clients = ", which disconnects " + plural.List(e.Clients, 10) + " and loses their unsaved changes"
		}
		warnings = append(warnings, fmt.Sprintf("share %s over %s pauses during the rollback%s", e.Name, e.Protocol, clients))
		if e.Protocol == share.SMB && (e.Clients == nil || len(e.Clients) > 0) {
			warnings = append(warnings, "those clients also reconnect to their other SMB shares, and lose their locks there")
		}
		if e.Protocol == share.NFS {
			warnings = append(warnings, "NFS clients must then mount the share again, and no longer find the present snapshots in .snap: "+
				"`"+o.Command+" volume clone --from-snapshot` opens them")
		}
	}
	return warnings
}

// pause keeps a share paused until resume is called. The caller must call resume also after an error; it returns warnings.
func (o Volumes) pause(ctx context.Context, name string, progress func(string)) (resume func() []string, err error) {
	renewing, stop := context.WithCancel(ctx)
	var renewals sync.WaitGroup
	renewals.Go(func() {
		for {
			if !wait.For(renewing, shareapi.PauseLimit/6) {
				return
			}
			// If the pause ends, the share cancels the rollback, which reports that.
			_, _ = shareapi.Pause.Call(renewing, o.Supervisor, shareapi.PauseRequest{Name: name, IsRenewal: true})
		}
	})
	progress("pausing share " + name)
	if _, err = shareapi.Pause.Call(ctx, o.Supervisor, shareapi.PauseRequest{Name: name}); err != nil {
		err = fmt.Errorf("pause share %s: %w", name, err)
	}
	return func() []string {
		stop()
		renewals.Wait()
		progress("resuming share " + name)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), Timeout)
		defer cancel()
		now, err := shareapi.Resume.Call(ctx, o.Supervisor, shareapi.PauseRequest{Name: name})
		if err != nil {
			return []string{fmt.Sprintf("share %s is still paused, and Holdfast keeps trying to resume it: %v", name, err)}
		}
		now.Shares = now.Of(name, "")
		if err := now.RequireAvailable(o.Command); err != nil {
			return []string{err.Error()}
		}
		return nil
	}, err
}
