package supervisorapi

import (
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

//holdfast:checks one-machine members

// Offline derives the status of a cluster without a supervisor from its directory and the process table. It returns fault.NotFound if the
// directory contains no cluster.
func Offline(dir string) (*statusapi.Status, error) {
	id, err := config.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	s := &statusapi.Status{
		Health: health.Unknown, State: statusapi.StateDown, FSID: id.FSID, DataDir: dir,
		CephConf: filepath.Join(dir, "ceph.conf"),
		CSI: statusapi.CSI{
			RBDSocket: filepath.Join(dir, "csi", "rbd.sock"), CephFSSocket: filepath.Join(dir, "csi", "cephfs.sock"), Dir: filepath.Join(dir, "csi"),
		},
		Pools: []statusapi.Pool{}, OSDs: statusapi.OSDs{List: []statusapi.OSD{}}, Daemons: []statusapi.Daemon{},
		Volumes: statusapi.Volumes{RBD: -1, CephFS: -1}, ObservedAt: time.Now(), AgeSeconds: -1,
	}
	if _, _, err := net.SplitHostPort(id.Listen); err == nil {
		s.MetricsURL = MetricsURL(id.Listen)
	}
	up := "holdfast up --data-dir " + shell.Quote(dir)
	if s.Client = id.Client; s.Client != "" {
		s.CephConf = ""
	}
	if n := countRunningDaemons(dir, s.Client != ""); n > 0 {
		s.State = statusapi.StateUnsupervised
		s.Checks = []health.Check{{
			Code: string(codes.SupervisorDown), Severity: health.Warn, Action: up,
			Message: strconv.Itoa(n) + " daemons are running without a supervisor: they are not restarted if they exit, and their state is unknown",
		}}
		s.Verdict = health.Summarize(health.Unwatched(), up)
		return s, nil
	}
	s.Checks = []health.Check{{Code: string(codes.ClusterDown), Severity: health.Unknown, Message: "the cluster is not running", Action: up}}
	s.Verdict = health.Summarize(health.Down(), up)
	switch unknown := health.Summarize(health.Unwatched(), up); { // the cluster may well be running
	case s.Client != "":
		s.Checks[0].Message, s.Verdict = "the client is not running", unknown
	case id.Removed:
		wipe := "holdfast down --wipe --data-dir " + shell.Quote(dir)
		s.Checks[0].Message, s.Checks[0].Action = "machine "+id.Member+" is no longer a member of the cluster", wipe
		s.Verdict = health.Summarize(health.Unwatched(), wipe)
	case id.Member != "":
		s.Checks[0].Message, s.Verdict = "machine "+id.Member+" is stopped; the cluster may be running on other machines", unknown
	}
	return s, nil
}

// MetricsURL returns the URL of the metrics at a listening address. Addresses that other machines can reach use HTTPS.
func MetricsURL(listen string) string {
	if jsonrpc.IsLocal(listen) {
		return "http://" + listen + "/metrics"
	}
	return "https://" + listen + "/metrics"
}

// countRunningDaemons counts the Ceph daemons that use the cluster's ceph.conf, or the services of a client.
func countRunningDaemons(dir string, client bool) int {
	conf := filepath.Join(dir, "ceph.conf")
	list, _ := process.All(dir, func(p process.Process) bool {
		program := filepath.Base(p.Args[0])
		if client {
			return program == "holdfastd" && slices.Contains(p.Args, filepath.Join(dir, "run", "attach.sock"))
		}
		return (strings.HasPrefix(program, "ceph-") || program == "radosgw") && slices.Contains(p.Args, conf)
	})
	return len(list)
}
