package compare

import (
	"fmt"
	"os/exec"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// Nodes are the processes of a cluster.
type Nodes []*exec.Cmd

// Start starts a node, which package command has made, in a session of its own, as scripts/cluster.sh does.
func (s *Setting) Start(node *exec.Cmd) error {
	node.SysProcAttr.Setsid = true
	node.Env = append(node.Environ(), fmt.Sprint("GOMAXPROCS=", s.procs))
	if err := node.Start(); err != nil {
		return err
	}

	s.Defer(Nodes{node}.Kill)
	return nil
}

// restart starts a node again that has been killed.
func (s *Setting) restart(nodes Nodes, i int) error {
	old := nodes[i]
	again := command.Process(old.Path)
	again.Args, again.Env, again.Stdout = old.Args, old.Env, old.Stdout
	if err := s.Start(again); err != nil {
		return err
	}
	nodes[i] = again
	return nil
}

// Kill kills the nodes, and waits until they are gone.
func (n Nodes) Kill() {
	for _, node := range n {
		// A node may have been killed before, so the errors are ignored.
		_ = node.Process.Kill()
		_ = node.Wait()
	}
}

// IDs returns the nodes' process IDs.
func (n Nodes) IDs() (ids measure.Processes) {
	for _, node := range n {
		ids = append(ids, node.Process.Pid)
	}
	return ids
}
