package main

import (
	"slices"
	"strings"
	"testing"
)

func TestEverythingIsCompiledBeforeAClusterStarts(t *testing.T) {
	chosen, err := systemTier().only([]string{"kube", "charts", "node", "s3"})
	must(t, err)
	parts := chosen.parts
	var commands []string
	for _, c := range parts[1].run {
		commands = append(commands, strings.Join(c.argv, " "))
	}
	if len(commands) != 3 || !strings.HasSuffix(commands[0], "hfkube build") ||
		!strings.HasSuffix(commands[1], "}} ./tests/kube ./tests/kube/charts ./tests/kube/cluster") ||
		!strings.HasSuffix(commands[2], " -race ./csi/node") {
		t.Errorf("%s runs %q", parts[1].name, commands)
	}
	for passed, want := range map[string]string{"": "build", "build": programsPart} {
		waiting := slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return p.name == passed })
		if start := startable(waiting, nil, map[string]bool{passed: true}, 64); len(start) != 1 || start[0].name != want {
			t.Errorf("after %q, these parts start: %+v", passed, start)
		}
	}
}

func TestThePartProgramsAloneBuildsTheProgramsOfAllParts(t *testing.T) {
	for _, tier := range []suite{systemTier(), longTier()} {
		chosen, err := tier.only([]string{programsPart})
		must(t, err)
		last := chosen.parts[len(chosen.parts)-1]
		buildsKubernetes := slices.ContainsFunc(last.run, func(c command) bool { return slices.Equal(c.argv, buildKubernetes.argv) })
		if len(chosen.parts) > 2 || last.name != programsPart || !buildsKubernetes {
			t.Errorf("`%s` runs %+v", tier.command, chosen.parts)
		}
	}
}
