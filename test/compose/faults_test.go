//go:build system

package compose

import (
	"fmt"
	"regexp"
	"slices"
)

// freeze runs the script that freezes the leader. It fails by itself if the cluster does not serve during and after the freeze,
// or if it does not find the nodes at the ports of .env.
func (s *stack) freeze() {
	s.t.Helper()
	out := s.run("scripts/compose/freeze.sh")
	s.t.Log(out)
	if !regexp.MustCompile(`pause of ` + s.name + `-n\d: no write was acknowledged for \d+ ms; \d+ of \d+ calls failed`).MatchString(out) {
		s.t.Errorf("freeze.sh printed %q, want the gap", out)
	}
}

// recreate replaces the containers of some nodes. Meanwhile other containers take their addresses, so that the nodes get new
// ones, as may happen after any restart of a host.
func (s *stack) recreate(nodes ...int) {
	s.t.Helper()
	var names, before []string
	for _, node := range nodes {
		names = append(names, service(node))
		before = append(before, s.address(s.container(node)))
	}
	s.compose(append([]string{"rm", "-sf"}, names...)...)
	occupied := s.occupy(before)
	s.compose(append([]string{"up", "-d"}, names...)...)
	for _, node := range nodes {
		if after := s.address(s.container(node)); slices.Contains(before, after) {
			s.t.Errorf("%s came back at %s, want another address than any before", service(node), after)
		}
	}
	s.run("docker", append([]string{"rm", "-fv"}, occupied...)...)
	s.awaitServing(nodes...)
	for _, node := range nodes {
		s.eventually(service(node)+" sees three voters", func() bool { return s.voters(node) == 3 })
	}
}

// occupy starts containers in the project's network until they have all the given addresses.
func (s *stack) occupy(addresses []string) []string {
	s.t.Helper()
	var names []string
	free := slices.Clone(addresses)
	for i := range 4 + len(addresses) {
		name := fmt.Sprintf("%s-other-%d", s.name, i)
		s.t.Cleanup(func() { run(s.dir, "docker", "rm", "-fv", name) }) // it may be gone already
		s.run("docker", "run", "-d", "--name", name, "--network", s.name+"_cluster", s.image, "server", "-dev")
		names = append(names, name)
		taken := s.address(name)
		if free = slices.DeleteFunc(free, func(a string) bool { return a == taken }); len(free) == 0 {
			return names
		}
	}
	s.t.Fatalf("no container got the address %s", free[0])
	return nil
}
