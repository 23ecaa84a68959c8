package resources

import (
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

var noError = operatortest.NoError
