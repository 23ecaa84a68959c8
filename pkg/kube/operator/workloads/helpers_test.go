package workloads_test

import (
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

var name = operatortest.Name
