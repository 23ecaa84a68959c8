package keyrotation

import (
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

var name = operatortest.Name

var noError = operatortest.NoError
