package workloads_test

import (
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/optest"
)

var name = optest.Name
