package supervise

import (
	"slices"
	"syscall"
)

// descendants finds the processes of a command by the mark of its tree.
type descendants struct{ tree processTree }

func newDescendants(tree processTree) *descendants { return &descendants{tree} }

// find returns those that can still act, and that this process may signal.
func (d *descendants) find() []process {
	return slices.DeleteFunc(d.tree.members(), func(p process) bool { return p.zombie || syscall.Kill(p.pid, 0) != nil })
}
