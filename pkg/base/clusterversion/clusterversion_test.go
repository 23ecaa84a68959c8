package clusterversion

import (
	"strings"
	"testing"
)

func TestVersionRisesOnlyWithAllMembers(t *testing.T) {
	for _, cluster := range []Version{Oldest, Current} {
		for _, other := range []Version{Unknown, TooOld, Oldest, Current, Current + 1} {
			s := Survey(cluster, []Member{{"machine a", Current}, {"machine b", other}})
			isHeld := cluster == Oldest && other < Current
			if s.Version != cluster || s.CanRise() != (cluster == Oldest && !isHeld) ||
				strings.Contains(s.String(), "machine b") != isHeld || strings.Contains(s.String(), "machine a") {
				t.Errorf("a member of version %d in a cluster of %d: %s; it can rise: %t", other, cluster, s, s.CanRise())
			}
		}
	}
}

func TestMemberMustSupportTheClusterVersion(t *testing.T) {
	for k, isAdmitted := range map[[2]Version]bool{
		{TooOld, Oldest}: false, {Oldest, Oldest}: true, {Current, Oldest}: true, {Oldest, Current}: false, {Current + 1, Current}: true,
	} {
		if err := (Member{"agent a", k[0]}).CheckSupports(k[1]); (err == nil) != isAdmitted {
			t.Errorf("a member of version %d in a cluster of %d: %v", k[0], k[1], err)
		}
	}
}
