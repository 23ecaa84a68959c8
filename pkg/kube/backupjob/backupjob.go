// Package backupjob is the program in the Kubernetes Jobs that back up, test and restore claims. It gets a Request as an argument and the
// repository from the environment, and writes a Report as its container's termination message. It has no access to the Kubernetes API, and
// imports nothing of Kubernetes.
package backupjob

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

// The paths in the Job's container.
const (
	VolumeDir     = "/volume" // a file system is mounted at backup.DataDir below it
	Device        = "/dev/volume"
	RepositoryDir = "/repository"
	SecretDir     = "/secret"
	ScratchDir    = "/tmp"
	// BucketKeyDir has the Secret of an ObjectBucketClaim, and BucketDir its ConfigMap.
	BucketKeyDir = "/bucket-key"
	BucketDir    = "/bucket"
	SSHConfigDir = "/etc/ssh/ssh_config.d"
	ReportFile   = "/dev/termination-log"
)

// The values of Request.Action.
const (
	Backup  = "backup"
	Test    = "test"
	Find    = "find"
	Restore = "restore"
)

// Request is the work of one Job.
type Request struct {
	Action string `json:"action"`
	// RepositoryName is the name of the repository's Secret, for messages.
	RepositoryName string `json:"repositoryName"`
	// HasDirectory is true if a claim is mounted at RepositoryDir.
	HasDirectory bool `json:"hasDirectory,omitempty"`
	// RepositoryID is the expected repository. If it is "", a backup may create the repository.
	RepositoryID string `json:"repositoryID,omitempty"`

	Backup    backup.Backup     `json:"backup,omitzero"`     // to save
	Keep      retention.Rule    `json:"keep,omitzero"`       // the rule by which the volume's backups expire
	KeepAll   bool              `json:"keepAll,omitempty"`   // the repository is damaged; see backup.Policy
	Tested    map[string]string `json:"tested,omitempty"`    // the IDs of the backups to test, by claim
	Full      bool              `json:"full,omitempty"`      // the test reads all data
	Selector  backup.Selector   `json:"selector,omitzero"`   // of the backup to find or restore
	Namespace string            `json:"namespace,omitempty"` // whose backups Find prefers
	// NamespaceUID distinguishes the backups of this namespace from those of an earlier one, or of another cluster.
	NamespaceUID string `json:"namespaceUID,omitempty"`
	// Snapshot is set if the volume's snapshot will be kept; see backup.Request. Changes is nil if they are unknown, and NoChanges may then
	// have the reason.
	Snapshot  string       `json:"snapshot,omitempty"`
	Changes   *changes.Set `json:"changes,omitempty"`
	NoChanges string       `json:"noChanges,omitempty"`
	// MayBePlaceholder is true if the claim has no backup yet, and neither a restore nor the user has confirmed its content.
	MayBePlaceholder bool `json:"mayBePlaceholder,omitempty"`
	Dense            bool `json:"dense,omitempty"` // see backup.RestoreDevice
	// BucketAccess names the Secret and the ConfigMap of a bucket. BucketRules confirms the settings of bucket.Settings.Held.
	BucketAccess string `json:"bucketAccess,omitempty"`
	BucketRules  bool   `json:"bucketRules,omitempty"`
}

// maxArgument is a little less than Linux's limit for one argument of a program, in bytes.
const maxArgument = 120 << 10

// Encode returns the argument of Main. If the changes do not fit, it names more than has changed.
func (r Request) Encode() ([]byte, error) {
	if r.Changes != nil {
		all, short := r.Changes.Ranges, changes.Set{Since: r.Changes.Since, Root: r.Changes.Root}
		r.Changes = &short
		rest, err := json.Marshal(r)
		if err != nil {
			return nil, err
		}
		short.Ranges = all.Fit(maxArgument - len(rest))
	}
	return json.Marshal(r)
}

// Report is the result of a Job.
type Report struct {
	// Done is true if the action succeeded. Message is then a warning, and otherwise the error.
	Done    bool   `json:"done"`
	Message string `json:"message,omitempty"`
	// Interrupted is true if the Job received a termination signal.
	Interrupted  bool   `json:"interrupted,omitempty"`
	RepositoryID string `json:"repositoryID,omitempty"`
	// S3 is the server of a repository in S3.
	S3 backup.Endpoint `json:"s3,omitzero"`
	// Damaged is true if the action has found damaged data, even if it succeeded. Passed is true if only the pruning after a test can have
	// failed, and Full if that test has read all data.
	Damaged bool `json:"damaged,omitempty"`
	Passed  bool `json:"passed,omitempty"`
	Full    bool `json:"full,omitempty"`

	// The backup that was saved or found.
	ID        string        `json:"id,omitempty"`
	Time      time.Time     `json:"time,omitzero"`
	Volume    string        `json:"volume,omitempty"`
	Bytes     storage.Bytes `json:"bytes,omitempty"`
	Raw       bool          `json:"raw,omitempty"`
	Encrypted bool          `json:"encrypted,omitempty"`
	Claim     backup.Claim  `json:"claim,omitzero"`
	Bucket    *FoundBucket  `json:"bucket,omitempty"`

	Files int64 `json:"files,omitempty"`
	// For these, see backup.Result.
	Emptied    bool   `json:"emptied,omitempty"`
	Wiped      bool   `json:"wiped,omitempty"`
	AppendOnly bool   `json:"appendOnly,omitempty"`
	Unchanged  int64  `json:"unchanged,omitempty"`
	ReadAll    string `json:"readAll,omitempty"`
	// Indexed is true if the next backup can skip files with the help of this one's snapshot.
	Indexed bool `json:"indexed,omitempty"`
	// Warning is about the backup's content, and Message about the expiry.
	Warning string `json:"warning,omitempty"`
}

// EncryptedParameter is the parameter of an encrypted volume, in a StorageClass and in a backup.
const EncryptedParameter = "encrypted"

// maxReport is Kubernetes' limit for a termination message, in bytes.
const maxReport = 4096

// encode shortens the message until the report fits, because Kubernetes would otherwise truncate the JSON.
func (r Report) encode() ([]byte, error) {
	const maxLabels = maxReport / 2
	if labels, _ := json.Marshal(r.Claim.Labels); len(labels) > maxLabels { //nolint:errchkjson // strings
		r.Claim.Labels, r.Warning = nil, "the claim had too many labels to restore them: set spec.claim.labels; "+r.Warning
	}
	for {
		data, err := json.Marshal(r)
		if err != nil || len(data) <= maxReport || r.Message+r.Warning+r.ReadAll == "" {
			return data, err
		}
		r.Message = strings.ToValidUTF8(r.Message[:len(r.Message)/2], "")
		r.Warning = strings.ToValidUTF8(r.Warning[:len(r.Warning)/2], "")
		r.ReadAll = strings.ToValidUTF8(r.ReadAll[:len(r.ReadAll)/2], "")
	}
}

// Writer returns the backup.Volume.Cluster of a VolumeProtection's backups. Each VolumeProtection therefore expires only its own backups,
// and a namespace that was created again expires none of the earlier ones.
func Writer(namespace, namespaceUID, protection string) string {
	return namespace + "/" + protection + "/" + namespaceUID
}

// job is one run of the program.
type job struct {
	Request

	root   string // the prefix of the container's paths, for tests
	log    *slog.Logger
	repo   restic.Repository
	report Report
	logged time.Time
}

func (j *job) path(elements ...string) string {
	return filepath.Join("/", j.root, filepath.Join(elements...))
}

// Main performs a Request, which is given as JSON, and writes the Report.
func Main(ctx context.Context, request string, log *slog.Logger) error {
	j := &job{log: log}
	if err := json.Unmarshal([]byte(request), &j.Request); err != nil {
		return fault.New(fault.Invalid, "read the Job's request: %w", err)
	}
	return j.runAndReport(ctx)
}

func (j *job) runAndReport(ctx context.Context) error {
	err := j.run(ctx)
	j.report.Done = err == nil
	if err != nil {
		j.report.Message, j.report.Interrupted = err.Error(), ctx.Err() != nil
		j.noteDamage(err)
	}
	data, encodeErr := j.report.encode()
	if writeErr := errors.Join(encodeErr, os.WriteFile(j.path(ReportFile), data, 0o644)); writeErr != nil {
		return errors.Join(err, fmt.Errorf("write the Job's report: %w", writeErr))
	}
	return err
}

func (j *job) noteDamage(err error) {
	j.report.Damaged = j.report.Damaged || errors.Is(err, restic.ErrDamaged)
}

func (j *job) run(ctx context.Context) error {
	action := map[string]func(context.Context) error{Backup: j.save, Test: j.test, Find: j.find, Restore: j.restore}[j.Action]
	if action == nil {
		return fault.New(fault.Invalid, "the action %q is unknown", j.Action)
	}
	if err := j.openRepository(ctx); err != nil {
		return fmt.Errorf("open the repository of the Secret %s: %w", j.RepositoryName, err)
	}
	return action(ctx)
}

const progressInterval = 30 * time.Second

func (j *job) logProgress(p backup.Progress) {
	if time.Since(j.logged) >= progressInterval {
		j.logged = time.Now()
		j.log.Info("progress", "state", p.String())
	}
}
