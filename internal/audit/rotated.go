package audit

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Decompress returns the content of a file that gzip may have compressed.
func Decompress(file io.Reader) (io.Reader, error) {
	const gzipMagic = "\x1f\x8b"
	r := bufio.NewReader(file)
	start, err := r.Peek(len(gzipMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if string(start) == gzipMagic {
		return gzip.NewReader(r)
	}
	return r, nil
}

// SortOldestFirst orders the files that begin with a record of the same node by the number of that record. Names do not tell:
// some tools count up and others down. An order that Verify accepts does not change.
func SortOldestFirst(files []Source) error {
	first := make([]uint64, len(files))
	byNode := map[string][]int{}
	for i, f := range files {
		r := bufio.NewReader(f.Reader)
		line, err := r.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read %s: %w", f.Name, err)
		}
		files[i].Reader = io.MultiReader(bytes.NewReader(line), r)
		if p, err := placeOf(bytes.TrimSuffix(line, []byte{'\n'})); err == nil { // Verify reports the others
			first[i], byNode[p.Node] = p.Seq, append(byNode[p.Node], i)
		}
	}
	given := slices.Clone(files)
	for _, positions := range byNode {
		sorted := slices.SortedStableFunc(slices.Values(positions), func(a, b int) int { return cmp.Compare(first[a], first[b]) })
		for i, from := range sorted {
			files[positions[i]] = given[from]
		}
	}
	return nil
}
