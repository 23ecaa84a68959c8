package node

import (
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestAVolumeIsMountedFromWhereTheControllerFoundIt(t *testing.T) {
	r := newRig(t)
	h, err := volumeid.Parse(r.volume)
	r.must(err)
	h.Driver = storage.CephFS
	request := &csi.NodeStageVolumeRequest{
		VolumeId: h.String(), StagingTargetPath: r.staging, VolumeCapability: mounted("", many),
		VolumeContext: map[string]string{"clusterID": "c", "fsName": "cephfs", "subvolumePath": "/made/here"},
	}
	for path, told := range map[string]map[string]string{
		"/made/here":  {volumeid.PublishID: "1"}, // the volume was not moved, or the move was not reported
		"/moved/here": {volumeid.PublishID: "1", volumeid.PublishPath: "/moved/here"},
	} {
		request.PublishContext = told
		st, err := r.server(storage.CephFS).readStaging(request)
		r.must(err)
		if st.context.SubvolumePath != path {
			t.Errorf("told %v, it mounts %s", told, st.context.SubvolumePath)
		}
	}
}
