package prefixtree

import "strings"

// Living returns how many leases below a path are pending or active at the beginning of second. The path is mount followed by below; each
// is empty or ends with a slash, and if both are empty it is the whole namespace. It counts the group InMount, and for a whole namespace
// also InQuotas. If the result is less than enough, it is only an upper bound, which costs less than the exact number: leases that are past
// their end may be in it.
func (t *Tree) Living(namespace, mount, below string, second int64, enough int) int {
	wrapping := 0
	if mount == "" {
		wrapping = t.living(root{namespace, InQuotas}, "", "", second, 0)
	}
	return wrapping + t.living(root{namespace, InMount}, mount, below, second, enough-wrapping)
}

// living is Living for one group.
func (t *Tree) living(of root, mount, below string, second int64, enough int) int {
	n := t.roots[of]
	if n == nil || n.children == nil {
		return 0
	}

	// The root's child with the empty name stands for the whole namespace.
	n, _ = n.children.Get("")
	if n = n.descend(mount).descend(below); n == nil {
		return 0
	}

	// The counts alone give the upper bound. Only the exact number needs the histograms.
	living := 0
	for status, count := range n.counts {
		living += int(count - n.detachedCounts[status])
	}
	if living < enough {
		return living
	}

	q := query{tree: t, second: second}
	for status := range n.counts {
		living -= q.ended(n, status, second)
	}
	return living
}

// descend follows a path, which is empty or ends with a slash, from n through children that are not detached. It returns nil if there is no
// such node, or if n is nil.
func (n *Node) descend(path string) *Node {
	for from := 0; n != nil && from < len(path); {
		if n.children == nil {
			return nil
		}
		end := from + strings.IndexByte(path[from:], '/') + 1
		n, _ = n.children.Get(path[from:end])
		from = end
	}
	return n
}
