package supervisor

import (
	"strings"
	"testing"
)

func TestNetworkOfANewClusterIsEncryptedOffLoopback(t *testing.T) {
	for _, c := range []struct {
		flag            *bool
		address         string
		encrypts, notes bool
	}{
		{nil, DefaultAddress, false, false},
		{nil, "192.0.2.1", true, false},
		{new(false), DefaultAddress, false, false},
		{new(false), "192.0.2.1", false, true},
	} {
		in := &installation{dir: t.TempDir()}
		state, err := newClusterState(Options{DataDir: in.dir, EncryptNetwork: c.flag})
		if err != nil {
			t.Fatal(err)
		}
		state.setAddress(c.address)
		in.state, in.config = state, state.config(in.dir)
		conf, monitors := in.clusterConfig().CephConf(), strings.Join(in.monitorAddresses(), ",")
		if strings.Contains(conf, "ms service mode = secure") != c.encrypts || strings.Contains(monitors, "v1:") == c.encrypts ||
			(len(in.plainNetworkChecks()) > 0) != c.notes {
			t.Errorf("%+v: %s, %v\n%s", c, monitors, in.plainNetworkChecks(), conf)
		}
	}
}
