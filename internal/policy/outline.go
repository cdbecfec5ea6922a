package policy

import "strings"

// outline is what an ACL knows of a policy without loading it.
type outline struct {
	// folders is a Bloom filter of the folders that the patterns begin with. It lets a check skip most policies of a token that has many.
	folders   [4]uint64
	size      int64 // Compiled.Size
	depth     int32 // number of segments of the longest pattern with a "+" and no template
	root      bool
	templated bool
	coverable bool // it has a deny that isCoverable, or that values could make so
}

// folderDepth is how many leading segments of a pattern its folder has at most.
const folderDepth = 2

// describe fills in what follows from a policy's rules.
func (o *outline) describe(c *Compiled) {
	for i := range c.tree.rules {
		r := &c.tree.rules[i]
		o.addFolder(r.pattern[:r.firstWildcard])
		o.coverable = o.coverable || r.isCoverable()
		if r.plusCount > 0 {
			o.depth = max(o.depth, int32(segmentCount(r.pattern)))
		}
	}

	if c.templates != nil {
		o.templated = true
		for _, g := range c.templates.groups {
			o.addFolder(g.prefix)
		}
		for i := range c.templates.rules {
			t := &c.templates.rules[i]
			mayHavePlus := t.allow.Wildcards || strings.Contains(t.path, "+")
			o.coverable = o.coverable || (t.capabilities == Deny && mayHavePlus)
		}
	}
}

// addFolder notes the folder of a pattern. prefix is the text that all of its paths begin with.
func (o *outline) addFolder(prefix string) {
	bit := foldersOf(prefix)[folderDepth]
	o.folders[bit/64] |= 1 << (bit % 64)
}

// mayMatch reports whether a pattern of the policy could match a path with these folders, or be that path.
func (o *outline) mayMatch(folders *folderBits) bool {
	var found uint64
	for _, bit := range folders {
		found |= o.folders[bit/64] >> (bit % 64)
	}
	return found&1 != 0
}

// folderBits has the bits of the filter for the folders that a path lies in, from the top, which is "". If the path has too few slashes,
// its deepest folder is repeated.
type folderBits [folderDepth + 1]uint8

func foldersOf(path string) (bits folderBits) {
	// The hash is FNV-1a. Bit 0 is kept for the top, since all paths have it.
	hash := uint32(2166136261)
	depth := 0
	for i := 0; i < len(path) && depth < folderDepth; i++ {
		hash = (hash ^ uint32(path[i])) * 16777619
		if path[i] == '/' {
			depth++
			bits[depth] = max(uint8(hash>>24), 1)
		}
	}

	for ; depth < folderDepth; depth++ {
		bits[depth+1] = bits[depth]
	}
	return bits
}
