package judge

import "slices"

// checkHolders is invariant 4 for max_holders. It judges the moment at which a client receives a credential.
func (j *judge) checkHolders(m *Mount, c *Credential) {
	least, limit := j.numbers(HoldersKey(m.Name, c.Role), c.Issue.Sent, c.Issue.Got)
	t := c.Issue.Got

	// There is nothing to judge if the role may have had no limit, which is the value 0, or the credential is already destroyed.
	if least == 0 || len(j.usableAt(m, c, t)) == 0 {
		return
	}

	// Count the role's other credentials that are usable at some node without an excuse.
	f, holders := c.finding(Limited, t), 1
	for _, other := range j.Credentials {
		if other == c || other.Mount != c.Mount || other.Role != c.Role || other.Issue.Got > t {
			continue
		}
		for _, node := range j.usableAt(m, other, t) {
			excuses := append(j.survival(m, other, node, t),
				lostRevocation.when(j.revived(m, other, node, t)),
				mountReplaced.when(j.mayBeForgotten(other, t) && j.did(Enable, m, "", other.Issue.Sent, t)),
				// After a restore, c may be the one that belongs to the lost history.
				lostLease.when(len(j.rewound(c.Issue.Sent, t)) > 0))
			if !j.excused(other.finding(Limited, t), excuses...) {
				holders++
				f.accounts = append(f.accounts, other.User)
				break
			}
		}
	}

	if holders > limit {
		j.report(f, "is one of %d that work, with max_holders=%d", holders, limit)
	}
}

// usableAt returns the running nodes at which a credential is usable at a time.
func (j *judge) usableAt(m *Mount, c *Credential, t Time) []string {
	return slices.DeleteFunc(j.running(m, t), func(node string) bool { return !j.usable(node, c.User, c.Hash, t) })
}

// checkLocks is invariant 4 for locks, as their holders see them: a lock has no more holders than its limit, and its fencing tokens grow.
func (j *judge) checkLocks() {
	for i, h := range j.Holdings {
		t, holders := h.Acquire.Got, 1
		f := finding{rule: Limited, subject: "the lock " + h.Lock, at: t}
		for k, other := range j.Holdings {
			if k == i || other.Lock != h.Lock {
				continue
			}

			// A grant that was received before this one was asked for must have a lower token.
			if other.Acquire.Got < h.Acquire.Sent && other.FencingToken >= h.FencingToken {
				j.report(f, "was granted with the fencing token %d after %d", h.FencingToken, other.FencingToken)
			}

			overlaps := other.Acquire.Got <= t && t < other.Until && t < h.Until
			if overlaps && !j.excused(f, lockBroken.when(j.did(Break, nil, h.Lock, min(other.Acquire.Sent, h.Acquire.Sent), t))) {
				holders++
			}
		}

		if holders > h.Limit {
			j.report(f, "has %d holders, with a limit of %d", holders, h.Limit)
		}
	}
}
