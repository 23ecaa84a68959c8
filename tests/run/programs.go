package main

import "slices"

// Commands that build or install the programs which tests start.
var (
	buildKubernetes = tool("go run ./tests/kube/hfkube build")
	installBrowser  = tool("tests/deps.sh browser")
	buildReleased   = test("-timeout 1h", "./tests/upgrade/holdfast/released")
)

const programsPart = "programs"

// withPrograms adds a part that compiles the tests of the given parts and builds the programs that they need. The other parts wait for it,
// because Ceph's daemons miss their heartbeats if they share the CPUs with a compiler.
func withPrograms(parts []part) []part {
	programs := part{name: programsPart, shows: "the tests are compiled, and the programs that they start are built", minutes: 0.5, cores: 2}
	var before, after []part
	var plain, race []string
	for _, p := range parts {
		if p.name == build.name {
			before, programs.after = append(before, p), []string{p.name}
			continue
		}
		if p.holds == "kubernetes" {
			p.needs = append(slices.Clone(p.needs), buildKubernetes)
		}
		for _, c := range p.needs {
			if !slices.ContainsFunc(programs.run, func(other command) bool { return slices.Equal(other.argv, c.argv) }) {
				programs.run = append(programs.run, c)
			}
		}
		for _, c := range p.run {
			switch {
			case !slices.Equal(c.argv[:min(2, len(c.argv))], []string{"go", "test"}): // a tool, or a module of its own
			case slices.Contains(c.argv, "-race"):
				race = append(race, c.tests...)
			default:
				plain = append(plain, c.tests...)
			}
		}
		p.after = []string{programsPart}
		after = append(after, p)
	}
	programs.run = slices.Concat(programs.run, compile("", plain), compile("-race", race))
	return slices.Concat(before, []part{programs}, after)
}

// compile returns the command that compiles the tests of packages into Go's cache, without linking them. It returns none for no packages.
func compile(flags string, packages []string) []command {
	if len(packages) == 0 {
		return nil
	}
	c := tool("go list -export -test -f {{if.Error}}{{.Error}}{{end}} " + flags)
	c.argv = append(c.argv, slices.Compact(slices.Sorted(slices.Values(packages)))...)
	return []command{c}
}
