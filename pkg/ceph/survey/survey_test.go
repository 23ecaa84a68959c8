package survey_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// recordedCluster wraps a recorded cluster, and adds the queries that are not Ceph commands.
type recordedCluster struct{ recorded.Cluster }

func (recordedCluster) FSID(context.Context) (string, error) { return "f", nil }

func (recordedCluster) Pools(context.Context) ([]ceph.PoolInfo, error) {
	return []ceph.PoolInfo{{Name: "rbd", Stored: 5, MaxAvail: 7}}, nil
}

// TestFiguresOfEachRelease queries recorded clusters, and then a cluster that has stopped responding.
func TestFiguresOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		synctest.Test(t, func(t *testing.T) {
			gone := false
			w := survey.Watcher{Connected: func() (ceph.Cluster, error) {
				if gone {
					return nil, fault.New(fault.Unavailable, "gone")
				}
				return recordedCluster{c}, nil
			}}
			now := w.Figures(t.Context())
			if now.Health != health.OK || now.FSID == "" || now.Age != 0 || now.Total != 16<<30 || len(now.OSDs) != 5 || len(now.Pools) != 1 ||
				now.Pools[0].Available != 7 {
				t.Errorf("the figures are %+v", now)
			}
			for _, osd := range now.OSDs {
				if in := osd.ID != 4; !osd.Up || osd.In != in || (osd.Size == 4<<30) != in {
					t.Errorf("osd.%d is %+v", osd.ID, osd)
				}
			}
			gone = true
			time.Sleep(survey.StaleAfter + time.Second)
			if late := w.Figures(t.Context()); late.Health != health.Unknown || late.Age != 16 || len(late.OSDs) != len(now.OSDs) {
				t.Errorf("of a cluster that does not answer: %+v", late)
			}
		})
	})
}

func TestOfAClusterThatNeverAnsweredNothingIsKnown(t *testing.T) {
	w := survey.Watcher{Connected: func() (ceph.Cluster, error) { return nil, fault.New(fault.Unavailable, "not yet") }}
	if c := w.Figures(t.Context()); c.Health != health.Unknown || c.Age != -1 {
		t.Errorf("the figures are %+v", c)
	}
}
