package resources

import (
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/optest"
)

var noError = optest.NoError
