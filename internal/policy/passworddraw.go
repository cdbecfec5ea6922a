package policy

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
)

// Limits of the work for one policy. Rules without common characters stay below them.
const (
	maxCountSteps  = 200_000
	maxCountStates = 10_000
)

var errTangled = errors.New("too many rules with min-chars have characters in common: give each character to one of them")

// passwordCounts knows how many passwords meet a policy. That tells exactly whether its rules are possible, and lets Draw give each
// password the same chance without trying until one fits, which could take for ever.
type passwordCounts struct {
	groups []charGroup
	start  remainder
	known  map[remainder]*big.Int
	steps  int
}

// charGroup has the characters that count for the same rules.
type charGroup struct {
	chars []rune
	rules uint32 // one bit for each
	later uint32 // the rules for which this group or a later one counts
}

// remainder is what is left to do once the earlier groups have their characters.
type remainder struct {
	group  int
	length int
	needs  [maxCharsetRules]uint8 // by rule
}

func countPasswords(p *Password) (*passwordCounts, error) {
	c := &passwordCounts{groups: p.groups(), start: remainder{length: p.length}, known: map[remainder]*big.Int{}}
	for i, r := range p.rules {
		c.start.needs[i] = uint8(min(r.least, p.length+1))
	}
	switch total := c.count(c.start); {
	case c.exhausted():
		return nil, errTangled
	case total.Sign() == 0:
		return nil, fmt.Errorf("no password of %d characters meets all rules: raise length, or lower min-chars", p.length)
	}
	return c, nil
}

// groups divides the alphabet.
func (p *Password) groups() (groups []charGroup) {
	byRules := map[uint32]int{}
	for _, char := range p.alphabet {
		var rules uint32
		for i, r := range p.rules {
			if _, has := slices.BinarySearch(r.chars, char); has && r.least > 0 {
				rules |= 1 << i
			}
		}
		if _, known := byRules[rules]; !known {
			byRules[rules], groups = len(groups), append(groups, charGroup{rules: rules})
		}
		g := &groups[byRules[rules]]
		g.chars = append(g.chars, char)
	}
	var later uint32
	for i := range slices.Backward(groups) {
		later |= groups[i].rules
		groups[i].later = later
	}
	return groups
}

func (c *passwordCounts) exhausted() bool {
	return c.steps > maxCountSteps || len(c.known) > maxCountStates
}

// count returns in how many ways the remainder can be filled. Once the start has been counted, it only reads.
func (c *passwordCounts) count(r remainder) *big.Int {
	var later uint32
	if r.group < len(c.groups) {
		later = c.groups[r.group].later
	}
	for i, need := range r.needs {
		if int(need) > r.length || (need > 0 && later&(1<<i) == 0) {
			return new(big.Int)
		}
	}
	switch {
	case r.length == 0:
		return big.NewInt(1)
	case r.group == len(c.groups), c.exhausted():
		return new(big.Int)
	case c.known[r] != nil:
		return c.known[r]
	}
	total := new(big.Int)
	c.eachShare(r, func(_ remainder, ways *big.Int) bool {
		c.steps++
		total.Add(total, ways)
		return true
	})
	c.known[r] = total
	return total
}

// eachShare calls fn for each number of characters that the next group may get: with what remains then, and the number of passwords.
func (c *passwordCounts) eachShare(r remainder, fn func(rest remainder, ways *big.Int) bool) {
	g := c.groups[r.group]
	rest := r
	rest.group++
	placings := big.NewInt(1) // of the group's characters: their positions and their values
	ways, factor := new(big.Int), new(big.Int)
	for taken := 1; fn(rest, ways.Mul(placings, c.count(rest))) && rest.length > 0; taken++ {
		placings.Mul(placings, factor.SetInt64(int64(rest.length*len(g.chars))))
		placings.Quo(placings, factor.SetInt64(int64(taken)))
		rest.length--
		for i, need := range rest.needs {
			if need > 0 && g.rules&(1<<i) != 0 {
				rest.needs[i]--
			}
		}
	}
}

// Draw returns a password. All that meet the rules have the same chance.
func (p *Password) Draw(random io.Reader) (string, error) {
	c := p.counts
	password := make([]rune, 0, p.length)
	for r := c.start; r.length > 0; {
		pick, err := rand.Int(random, c.count(r))
		if err != nil {
			return "", fmt.Errorf("read randomness: %w", err)
		}
		chars := c.groups[r.group].chars
		c.eachShare(r, func(rest remainder, ways *big.Int) bool {
			r = rest
			return pick.Sub(pick, ways).Sign() >= 0
		})
		for len(password) < p.length-r.length {
			places := len(password) + 1
			n, err := rand.Int(random, big.NewInt(int64(places*len(chars))))
			if err != nil {
				return "", fmt.Errorf("read randomness: %w", err)
			}
			password = slices.Insert(password, int(n.Int64())%places, chars[int(n.Int64())/places])
		}
	}
	return string(password), nil
}
