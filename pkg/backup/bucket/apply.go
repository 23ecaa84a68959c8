package bucket

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
)

// Prepare gives a bucket its default encryption, which applies only to the objects that are written afterwards.
func (s Settings) Prepare(ctx context.Context, c s3.Client) error {
	if s.Documents[s3.Encryption] == "" {
		return nil
	}
	refusal := s.add(ctx, c, s3.Encryption)
	present, err := c.Setting(ctx, s3.Encryption) // a gateway that does not know the setting may accept it
	if err != nil || present != "" {
		return err
	}
	return errors.Join(refusal, fault.New(fault.Unsupported, "the bucket encrypted its objects by default, and this gateway does not accept "+
		"that setting: restore it to Ceph 17 or later with a key service, or restore its objects as files"))
}

// Apply gives a bucket the other settings that it lacks. It leaves out those of Held unless they are confirmed. It returns a description
// of each setting that this bucket cannot have.
func (s Settings) Apply(ctx context.Context, c s3.Client, isConfirmed bool) (omitted []string, err error) {
	for _, name := range restorable() {
		if s.Documents[name] == "" || !isConfirmed && slices.Contains(s.Held(), name) {
			continue
		}
		if name == s3.Policy && err != nil { // it could deny the next attempt, or lack the block that restricts it
			break
		}
		switch failed := s.add(ctx, c, name); {
		case name == s3.ObjectLock && errors.Is(failed, fault.Exists):
			omitted = append(omitted, "the bucket had Object Lock, which this gateway cannot enable for an existing bucket")
		case name == s3.Policy && errors.Is(failed, fault.Denied):
			err = s.addBlockedPolicy(ctx, c, failed)
		default:
			err = errors.Join(err, failed)
		}
	}
	return omitted, err
}

// add sets a document unless the bucket has its own.
func (s Settings) add(ctx context.Context, c s3.Client, name s3.Setting) error {
	document := s.documentFor(c.Bucket, name)
	present, err := c.Setting(ctx, name)
	isMissing := present == "" || name == s3.ObjectLock && hasRetention(document) && !hasRetention(present) ||
		name == s3.PublicAccessBlock && present != document && present == admittingPolicies(document) // see addBlockedPolicy
	if err != nil || !isMissing {
		return err
	}
	return c.SetSetting(ctx, name, document)
}

// addBlockedPolicy sets a policy that is older than the bucket's public access block, which refuses only new ones. The other parts of the
// block stay in force. A block that differs from the backup's is the owner's decision, so the refusal stands.
func (s Settings) addBlockedPolicy(ctx context.Context, c s3.Client, refusal error) error {
	block := s.Documents[s3.PublicAccessBlock]
	if present, err := c.Setting(ctx, s3.PublicAccessBlock); err != nil || present != block || block == admittingPolicies(block) {
		return errors.Join(fault.New(fault.Denied, "%w; if the bucket blocks public policies, remove that block, and repeat the restore",
			refusal), err)
	}
	if err := c.SetSetting(ctx, s3.PublicAccessBlock, admittingPolicies(block)); err != nil {
		return err
	}
	return errors.Join(s.add(ctx, c, s3.Policy), c.SetSetting(context.WithoutCancel(ctx), s3.PublicAccessBlock, block))
}

func admittingPolicies(block string) string {
	return strings.Replace(block, "<BlockPublicPolicy>true<", "<BlockPublicPolicy>false<", 1)
}
