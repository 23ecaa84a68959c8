package recovery

import (
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/optest"
)

var name = optest.Name

var noError = optest.NoError
