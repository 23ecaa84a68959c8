package admin

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// KMSChecks reports the error of a kms.json, if there is one.
func KMSChecks(file string, err error) []health.Check {
	if err == nil {
		return nil
	}
	return []health.Check{{
		Code: string(codes.KMSUnreadable), Severity: health.Warn, Action: "correct " + file,
		Message: fmt.Sprintf("encrypted volumes that use a KMS of %s may fail to mount: %s", file, strings.ReplaceAll(err.Error(), "\n", "; ")),
	}}
}
