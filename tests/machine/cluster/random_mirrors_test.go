package cluster

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// secondCluster returns a machine with a cluster of its own, which gets no faults.
func (r *randomRun) secondCluster() *machine {
	if r.standby == nil {
		r.standby = r.newMachine(9)
		r.t.Cleanup(r.standby.off)
		r.standby.on()
		r.do(holdfastOn(r.standby, "up", "--osds", "1", "--osd-size", "8GiB"))
	}
	return r.standby
}

// mirrorStep mirrors a volume under writes, and checks a clone of the copy. It may then move the volume to the second cluster and back.
// The link is renewed each time, because its machine may have left.
func mirrorStep(r *randomRun, c *choices) func() {
	c.alone()
	v, m := own(c, r.volumes, canBeCopied), r.pickMachine(c)
	movesToo, kill := pick(c, []string{"drill", "failover"}) == "failover", c.lateKillTime()
	return func() {
		office := r.secondCluster()
		var invitation struct{ Token string }
		r.must(json.Unmarshal([]byte(r.do(holdfastOn(office, "mirror", "invite", "home", "--replace", "--space", "4GiB", "-o", "json"))),
			&invitation))
		connect := holdfastOn(m, "mirror", "connect", "office", "--replace", "--space", "1GiB")
		connect.input = invitation.Token + "\n"
		r.do(connect)
		r.do(holdfastOn(m, "volume", "protect", v.name, "--mirror", "office"))
		start := r.now()
		r.do(holdfastOn(m, "mirror", "run", v.name).killedAfter(kill))
		copied := &volume{v.contents, strings.TrimSpace(r.do(holdfastOn(office, "volume", "list", "-o", "name")))}
		if r.mirrorOn(office, copied).Locked {
			keys := r.do(userCommand{on: m, args: []string{"sh", "-c", `rm -f "$0" && holdfast keys export "$0" >&2 && cat "$0"`,
				filepath.Join(m.home, "mirror.keys")}})
			r.do(userCommand{on: office, input: keys, args: []string{"holdfast", "mirror", "unlock", copied.name, "--keys", "/dev/stdin"}})
		}
		r.do(holdfastOn(office, "volume", "clone", "--from-snapshot", r.mirrorOn(office, copied).Snapshot, "drill"))
		r.deleteVolume(&volume{r.recordCopy(v.contents, "drill", start), "drill"}, office, 0)
		if movesToo {
			for _, to := range []struct {
				*machine
				*volume
			}{{office, copied}, {m, v}} {
				r.unmountEverywhere(v)
				isDone := func() bool { return r.mirrorOn(to.machine, to.volume).Role == statusapi.MirrorPrimary }
				r.do(holdfastOn(to.machine, "mirror", "promote", to.volume.name, "--yes").killedAfter(kill).unless(isDone))
				r.mount(to.volume, to.machine, 0, false)
				r.sleep(repeatInterval)
			}
		}
		r.do(holdfastOn(m, "volume", "protect", v.name, "--mirror", "none"))
		r.do(holdfastOn(m, "mirror", "remove", "office", "--yes"))
		r.do(holdfastOn(office, "volume", "delete", copied.name).confirmed())
	}
}

func (r *randomRun) mirrorOn(m *machine, v *volume) (found statusapi.Mirror) {
	var all struct{ Mirrors []statusapi.Mirror }
	r.must(json.Unmarshal([]byte(r.do(holdfastOn(m, "mirror", "status", "-o", "json"))), &all))
	if i := slices.IndexFunc(all.Mirrors, func(one statusapi.Mirror) bool { return one.Volume == v.name }); i >= 0 {
		found = all.Mirrors[i]
	}
	return found
}
