package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

const (
	// runPrefix starts the name of each temporary object. The admission policies in deploy/operator.yaml rely on it.
	runPrefix = "holdfast-run-"
	// labelRun marks the temporary objects and the Job's pod. Its value is the run's name.
	labelRun = "holdfast.io/run"
)

// How long a Job may lack a pod, and how long the pod may take to start.
const (
	podTimeout   = 5 * time.Minute
	startTimeout = 30 * time.Minute
)

// run performs the steps of a recorded run.
type run struct {
	*Controller
	*v1alpha1.BackupRun

	owner      client.Object
	repository v1alpha1.BackupRepository
	spec       v1alpha1.BackupJobSpec
	// keepsSnapshot is set once the backup has succeeded, if the next one needs its snapshot.
	keepsSnapshot bool
}

// begin gives a new run its name and its time.
func (c *Controller) begin(r *v1alpha1.BackupRun) *v1alpha1.BackupRun {
	r.Name, r.Started, r.Waits = runPrefix+strings.ToLower(rand.Text()[:12]), metav1.NewTime(c.now()), "the run to start"
	return r
}

func (r run) key() client.ObjectKey {
	return client.ObjectKey{Namespace: r.owner.GetNamespace(), Name: r.Name}
}

func (r run) objectMeta() metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: r.owner.GetNamespace(), Name: r.Name, Labels: map[string]string{labelRun: r.Name},
		OwnerReferences: []metav1.OwnerReference{ownerReference(r.owner)},
	}
}

// get reads one of the run's objects. It refuses an object of that name that has another owner.
func (r run) get(ctx context.Context, object client.Object) (found bool, err error) {
	err = r.Client.Get(ctx, r.key(), object)
	switch {
	case conditions.IsMissing(err):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read the objects of %s: %w", r.Name, err)
	case !metav1.IsControlledBy(object, r.owner):
		return false, fault.New(fault.Exists, "an object named %s exists, but does not belong to this run", r.Name)
	}
	return true, nil
}

// isFinal reports whether an error fails the run. After other errors, such as a timeout of the API server, the step is repeated.
func isFinal(err error) bool {
	return errors.Is(err, fault.Precondition) || errors.Is(err, fault.Exists) || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) ||
		apierrors.IsBadRequest(err) || meta.IsNoMatchError(err)
}

// outcome converts a final error into the report of a failed run.
func outcome(report *backupjob.Report, err error) (*backupjob.Report, error) {
	if isFinal(err) {
		return &backupjob.Report{Message: err.Error()}, nil
	}
	return report, err
}

// namespace returns the run's namespace. It fails if Pod Security would refuse the pod, which the Job itself would report only in Events.
func (r run) namespace(ctx context.Context) (*corev1.Namespace, error) {
	var namespace corev1.Namespace
	if err := r.Client.Get(ctx, client.ObjectKey{Name: r.owner.GetNamespace()}, &namespace); err != nil {
		return nil, fmt.Errorf("read the namespace: %w", err)
	}
	if namespace.Labels["pod-security.kubernetes.io/enforce"] == "restricted" && r.spec.RunAs == nil {
		return nil, fault.New(fault.Precondition, "the namespace enforces the Pod Security level restricted, so the Job cannot run as root: "+
			"set spec.job.runAs to the user that owns the files")
	}
	return &namespace, nil
}

// startJob creates the Job, unless an operator created it and stopped before it could record that.
func (r run) startJob(ctx context.Context, request backupjob.Request, volume *corev1.PersistentVolumeClaim) error {
	job, err := r.buildJob(request, volume)
	if err != nil {
		return err
	}
	if err := r.Client.Create(ctx, job); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create the Job: %w", err)
	}
	r.JobCreated, r.Waits = new(metav1.NewTime(r.now())), "the pod of the Job "+r.Name
	return nil
}

func (r run) pods(ctx context.Context) ([]corev1.Pod, error) {
	var pods corev1.PodList
	if err := r.Client.List(ctx, &pods, client.InNamespace(r.owner.GetNamespace()), client.MatchingLabels{labelRun: r.Name}); err != nil {
		return nil, fmt.Errorf("list the pods of %s: %w", r.Name, err)
	}
	return pods.Items, nil
}

// awaitJob returns the Job's report, or nil while the Job runs. A report is Done only if the program reported that and exited with 0.
func (r run) awaitJob(ctx context.Context) (*backupjob.Report, error) {
	var job batchv1.Job
	found, err := r.get(ctx, &job)
	if err != nil {
		return nil, err
	}
	if !found {
		return &backupjob.Report{Interrupted: true, Message: "the Job was deleted before it finished"}, nil
	}
	pods, err := r.pods(ctx)
	if err != nil {
		return nil, err
	}
	pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool { return !metav1.IsControlledBy(&p, &job) })
	failed, complete := jobCondition(&job, batchv1.JobFailed), jobCondition(&job, batchv1.JobComplete)
	target := cmp.Or(failed, jobCondition(&job, batchv1.JobFailureTarget))
	var report *backupjob.Report
	if len(pods) > 0 {
		report = reportOf(&pods[0])
	}
	switch age := r.now().Sub(r.JobCreated.Time).Abs(); {
	case report != nil && !report.Interrupted:
		return report, nil
	case target != nil && target.Reason == batchv1.JobReasonDeadlineExceeded:
		return nil, fault.New(fault.Precondition, "the Job did not finish within %d h: raise spec.job.timeoutHours", timeoutHours(r.spec))
	case report != nil:
		return report, nil
	case failed != nil || complete != nil:
		return &backupjob.Report{Interrupted: true, Message: "the Job's pod was deleted or evicted before it reported a result"}, nil
	case len(pods) == 0 && age > podTimeout && target == nil:
		return nil, fault.New(fault.Precondition, "Kubernetes created no pod for the Job; the namespace's Events give the reason, "+
			"such as a quota that needs spec.job.resources, or a policy that needs spec.job.runAs")
	case len(pods) == 0:
	case pods[0].Status.Phase != corev1.PodPending:
		r.Waits = "the Job " + r.Name
	case age > startTimeout:
		return nil, fault.New(fault.Precondition, "the Job's pod did not start within %v: %s", startTimeout, whyPending(&pods[0]))
	default:
		r.Waits = shorten("the pod " + pods[0].Name + ": " + whyPending(&pods[0]))
	}
	return nil, nil
}

func jobCondition(job *batchv1.Job, kind batchv1.JobConditionType) *batchv1.JobCondition {
	for _, c := range job.Status.Conditions {
		if c.Type == kind && c.Status == corev1.ConditionTrue {
			return &c
		}
	}
	return nil
}

// reportOf returns nil until the pod's container has exited.
func reportOf(pod *corev1.Pod) *backupjob.Report {
	for _, container := range pod.Status.ContainerStatuses {
		exit := container.State.Terminated
		if container.Name != containerName || exit == nil {
			continue
		}
		var report backupjob.Report
		if json.Unmarshal([]byte(exit.Message), &report) == nil && report.Done == (exit.ExitCode == 0) && (report.Done || report.Message != "") {
			return &report
		}
		text := fmt.Sprintf("the Job's program exited with %d (%s) without a result", exit.ExitCode, cmp.Or(pod.Status.Reason, exit.Reason))
		if exit.Reason == "OOMKilled" {
			text += ": raise the memory limit in spec.job.resources"
		}
		return &backupjob.Report{Interrupted: true, Message: text}
	}
	return nil
}

func whyPending(pod *corev1.Pod) string {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return c.Message
		}
	}
	for _, container := range pod.Status.ContainerStatuses {
		if w := container.State.Waiting; w != nil && w.Message != "" {
			return w.Reason + ": " + w.Message
		}
	}
	return "its volumes or its image are not ready; the namespace's Events give the reason"
}
