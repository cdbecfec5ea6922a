package httpapi

import (
	"encoding/base64"
	"slices"

	"github.com/leasehold/leasehold/fsm"
)

// Rate limits count the items of a batch where they count single calls: at the node that the client reached. That node tells the
// leader which items were refused.

// headerLimitedItems tells the leader which items were refused. Its value is limitedPrefix, so that it is never empty, and an itemSet in
// base64.
const (
	headerLimitedItems = "X-Leasehold-Limited-Items"
	limitedPrefix      = "items="
)

// itemSet has a bit for each item of a batch, up to the last one that is in the set.
type itemSet []byte

func (s itemSet) has(i int) bool { return i/8 < len(s) && s[i/8]&(1<<(i%8)) != 0 }

func (s *itemSet) add(i int) {
	for len(*s) <= i/8 {
		*s = append(*s, 0)
	}
	(*s)[i/8] |= 1 << (i % 8)
}

// header returns the set as the value of headerLimitedItems.
func (s itemSet) header() []string {
	return []string{limitedPrefix + base64.RawStdEncoding.EncodeToString(s)}
}

// countItems takes each item of a batch through the steps up to the rate limits, and notes which ones they refuse.
func (p *pipeline) countItems(c *call) error {
	// A batch that asks to be wrapped is refused by its handler, so its items are not counted.
	if c.route == nil || !c.route.Batch || c.wrapTTL != 0 {
		return nil
	}
	c.rate.itemsCounted = true

	// With this header, which only other nodes can send, the entry node has counted the items already.
	if text := c.r.Header.Get(headerLimitedItems); len(text) >= len(limitedPrefix) {
		var err error
		c.rate.limitedItems, err = base64.RawStdEncoding.DecodeString(text[len(limitedPrefix):])
		return err
	}

	// A batch as a whole has been counted on arrival. Its items need a look only if some rule is for less than the whole cluster.
	x := p.limits.rules()
	if !x.HasScopedRules() {
		return nil
	}

	// An error is ignored here, because the handler refuses a batch that cannot be read.
	texts, _ := splitBatch(c.body)

	// The rules that have counted the batch itself are noted, for withoutCounted.
	b := &batch{call: c, counted: make(map[string]bool)}
	for _, q := range p.limits.find(c, x, "") {
		b.counted[q.Name] = true
	}

	var it batchItem
	for i, text := range texts {
		it = batchItem{}
		it.begin(b, i, text)
		// A refusal is noted by noteCount. Other errors are found again when the item is carried out.
		_ = p.intake.run(&it.call)
	}
	return nil
}

// withoutCounted removes from the rules for an item those that must not count it. A rule without a mount or a path counts a whole batch as
// one request. If it is for the batch's namespace, it has done so on arrival. If it is for another one, it does so with the first item
// there.
func (b *batch) withoutCounted(c *call, rules []*fsm.Quota) []*fsm.Quota {
	return slices.DeleteFunc(rules, func(q *fsm.Quota) bool {
		return q.MountID == "" && q.Path == "" && (b.counted[q.Name] || c.rate.limitedIn == b.call.rate.limitedIn)
	})
}

// noteCount records what the rules have decided about an item: that it is refused, or that these rules have counted it.
func (it *batchItem) noteCount(rules []*fsm.Quota, allowed bool) {
	if !allowed {
		it.batch.call.rate.limitedItems.add(it.index)
		return
	}
	for _, q := range rules {
		it.batch.counted[q.Name] = true
	}
}
