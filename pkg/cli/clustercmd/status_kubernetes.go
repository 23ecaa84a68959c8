package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
)

// healthReport holds the fields that a CephCluster's status shares with `holdfast status -o json`.
type healthReport struct {
	Health  health.Level   `json:"health"`
	Verdict health.Summary `json:"verdict"`
	Checks  []health.Check `json:"checks"`
}

// cephClusterStatus is the part of v1alpha1.CephClusterStatus that the command shows.
type cephClusterStatus struct {
	healthReport
	FSID   string `json:"fsid,omitempty"`
	Mons   string `json:"mons,omitempty"`
	OSDs   string `json:"osds,omitempty"`
	Ceph   string `json:"ceph,omitempty"`
	Usable string `json:"usable,omitempty"`
	Used   string `json:"used,omitempty"`
	Task   string `json:"task,omitempty"`

	Notifications []notificationStatus `json:"notifications,omitempty"`

	Warnings   []string `json:"warnings,omitempty"`
	Conditions []struct {
		Type    string `json:"type"`
		Status  string `json:"status"`
		Reason  string `json:"reason"`
		Message string `json:"message"`
	} `json:"conditions,omitempty"`
}

// kubernetesStatus is the output of `kubectl holdfast status`.
type kubernetesStatus struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	cephClusterStatus
	// Outdated explains why the operator's report may be stale. If it is set, the health is unknown, and LastReport holds the stale report.
	Outdated   string        `json:"outdated,omitempty"`
	LastReport *healthReport `json:"last_report,omitempty"`
}

func runKubernetesStatus(cmd *cobra.Command, client kubectl.Client, _ []string) error {
	return repeatStatus(cmd, func() (health.Level, error) {
		status, err := readKubernetesStatus(cmd.Context(), client)
		if err != nil {
			return "", err
		}
		return status.Health, console.Emit(cmd, status, nil, func(w io.Writer) { status.print(w, client) })
	})
}

// cephClusterObject is the part of a CephCluster that commands read.
type cephClusterObject struct {
	Metadata struct {
		Name    string    `json:"name"`
		Created time.Time `json:"creationTimestamp"`
	} `json:"metadata"`
	Spec struct {
		Dashboard struct {
			Enabled bool `json:"enabled"`
		} `json:"dashboard"`
	} `json:"spec"`
	Status cephClusterStatus `json:"status"`
}

// readCephCluster returns the oldest CephCluster of the namespace, which is the only one that the operator runs.
func readCephCluster(ctx context.Context, client kubectl.Client) (none cephClusterObject, err error) {
	var list struct {
		Items []cephClusterObject `json:"items"`
	}
	if err := client.Get(ctx, &list, "cephclusters.holdfast.io"); err != nil {
		return none, fmt.Errorf("read the CephCluster: %w", err)
	}
	if len(list.Items) == 0 {
		return none, fault.New(fault.NotFound,
			"the namespace %s has no CephCluster: find yours with `kubectl get cephclusters.holdfast.io --all-namespaces`, "+
				"and specify its namespace with -n",
			client.Namespace)
	}
	return slices.MinFunc(list.Items, func(a, b cephClusterObject) int { return a.Metadata.Created.Compare(b.Metadata.Created) }), nil
}

// readKubernetesStatus reads the cluster's status from the API server alone, so it also works while no monitor responds.
func readKubernetesStatus(ctx context.Context, client kubectl.Client) (*kubernetesStatus, error) {
	cluster, err := readCephCluster(ctx, client)
	if err != nil {
		return nil, err
	}
	s := &kubernetesStatus{Namespace: client.Namespace, Name: cluster.Metadata.Name, cephClusterStatus: cluster.Status}
	s.Health = cmp.Or(s.Health, health.Unknown)
	if s.Verdict.Data == "" { // the cluster is new, or the operator is older
		s.Verdict = unknownVerdict("the operator has not reported the cluster's health", "`"+console.PluginCommand(client,
			"ceph")+" -- health detail`")
	}
	s.Checks = append([]health.Check{}, s.Checks...) // encode as an empty JSON list, never as null

	next := "check the operator's pods: `kubectl -n " + shell.Quote(client.Namespace) +
		" get pods -l app.kubernetes.io/name=holdfast-operator`"
	switch runs, last, err := client.OperatorRuns(ctx); {
	case err != nil:
		s.Outdated = "cannot check whether the operator is running: " + err.Error()
	case runs:
		return s, nil
	case last.IsZero():
		s.Outdated = "the operator is not running"
	default:
		s.Outdated = "the operator is not running; it last ran at " + last.UTC().Format(time.RFC3339)
	}
	s.LastReport = new(s.healthReport)
	s.healthReport = healthReport{health.Unknown, unknownVerdict("the status is outdated", next), []health.Check{}}
	return s, nil
}

func unknownVerdict(reason, next string) health.Summary {
	v := health.Unwatched()
	v.Data.Text, v.Writes.Text, v.Spare.Text = "unknown: "+reason, "unknown", "unknown"
	return health.Summarize(v, next)
}

func (s *kubernetesStatus) print(w io.Writer, client kubectl.Client) {
	fmt.Fprintf(w, "%s  CephCluster %s/%s\n", s.Health, s.Namespace, s.Name)
	printVerdict(w, s.Verdict, s.Checks)
	if last := s.LastReport; last != nil {
		fmt.Fprintf(w, "\n%s\nCeph can work without the operator: query it with `%s -- -s`\n", s.Outdated, console.PluginCommand(client, "ceph"))
		fmt.Fprintf(w, "\nThe following is the operator's last report, which may be outdated: %s\n", last.Health)
		printVerdict(w, last.Verdict, last.Checks)
	}
	rows := [][2]string{{"monitors", s.Mons}, {"OSDs", s.OSDs}, {"version", s.Ceph}, {"task", s.Task}}
	if s.Usable != "" {
		rows = slices.Insert(rows, 0, [2]string{"capacity", s.Used + " of " + s.Usable + " used"})
	}
	for _, text := range s.Warnings {
		rows = append(rows, [2]string{"warning", text})
	}
	for _, c := range s.Conditions {
		switch {
		case c.Type != "Ready":
		case c.Status != "True":
			rows = append(rows, [2]string{"not ready", c.Message})
		case c.Reason != "Works": // the cluster works, but something waits, such as a pod that cannot start
			rows = append(rows, [2]string{"waits for", c.Message})
		}
	}
	fmt.Fprintln(w)
	for _, row := range rows {
		if row[1] != "" {
			fmt.Fprintf(w, "%-10s %s\n", row[0]+":", row[1])
		}
	}
	fmt.Fprintf(w, "\nRun `ceph ...` as `%s -- ...`.\n", console.PluginCommand(client, "ceph"))
}
