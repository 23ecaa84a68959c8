package supervisor

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestNetworkOfANewClusterIsEncryptedOffLoopback(t *testing.T) {
	for _, c := range []struct {
		flag            *bool
		address         string
		encrypts, notes bool
	}{
		{nil, installation.DefaultAddress, false, false},
		{nil, "192.0.2.1", true, false},
		{new(false), installation.DefaultAddress, false, false},
		{new(false), "192.0.2.1", false, true},
	} {
		in := &installation.Installation{Dir: t.TempDir()}
		state, err := installation.NewClusterState(installation.Options{DataDir: in.Dir, EncryptNetwork: c.flag})
		if err != nil {
			t.Fatal(err)
		}
		state.SetAddress(c.address)
		in.State, in.Config = state, state.Config(in.Dir)
		conf, monitors := in.ClusterConfig().CephConf(), strings.Join(in.MonitorAddresses(), ",")
		if strings.Contains(conf, "ms service mode = secure") != c.encrypts || strings.Contains(monitors, "v1:") == c.encrypts ||
			(len(plainNetworkChecks(in)) > 0) != c.notes {
			t.Errorf("%+v: %s, %v\n%s", c, monitors, plainNetworkChecks(in), conf)
		}
	}
}
