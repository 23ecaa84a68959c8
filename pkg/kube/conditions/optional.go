package conditions

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
)

// This file recognizes the errors of the API server for a kind that a cluster may lack, such as VolumeSnapshot, or a kind that was
// added after the version whose manifests are applied.

// IsMissing reports whether a list or a creation failed because the API server does not have the kind, or no longer has it.
func IsMissing(err error) bool { return meta.IsNoMatchError(err) || apierrors.IsNotFound(err) }

// IsNotInstalled reports whether a list failed because the CRD or the operator's permission is missing.
func IsNotInstalled(err error) bool { return IsMissing(err) || apierrors.IsForbidden(err) }
