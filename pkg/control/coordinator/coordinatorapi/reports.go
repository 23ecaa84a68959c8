package coordinatorapi

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// ReportInterval is the longest time between two of an agent's reports for the web page.
const ReportInterval = 10 * time.Second

// Member has the clients for all services of one coordinator.
type Member struct {
	coordinatorv1.CoordinatorClient

	Reports coordinatorv1.NodeReportsClient
	Rosters coordinatorv1.RostersClient
}
