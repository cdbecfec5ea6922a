package audit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

// Chain is the part of one node's chain that Verify found.
type Chain struct {
	Node        string
	First, Last uint64 // numbers of the first and last record
	Lines       int
	end         head
}

// BrokenError identifies the first line at which a chain is broken.
type BrokenError struct {
	File string
	Line int // counted from 1
	Why  string
}

func (e *BrokenError) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", e.File, e.Why)
	}
	return fmt.Sprintf("%s: line %d: %s", e.File, e.Line, e.Why)
}

// Source is a file to verify.
type Source struct {
	Name string
	io.Reader
}

// Verify checks the chains of all nodes in the files, which must be ordered from oldest to newest, and returns them up to
// the first fault. The error is a *BrokenError, or that of a reader.
//
// The files alone do not show whether lines are missing before the first record, unless that should be number 1, or after
// the last. If ends is not empty, it is the file in which a node keeps the head of its chain. Then the last record must be
// that one, or a later one.
func Verify(files []Source, ends string) ([]*Chain, error) {
	v := verifier{chains: map[string]*Chain{}}
	for _, f := range files {
		if err := v.file(f); err != nil {
			return v.list, err
		}
	}
	if ends == "" {
		return v.list, nil
	}
	return v.list, v.checkEnd(ends)
}

type verifier struct {
	chains map[string]*Chain
	list   []*Chain // in order of first appearance
}

func (v *verifier) file(f Source) error {
	r := bufio.NewReaderSize(f, 1<<20)
	for n := 1; ; n++ {
		text, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) && len(text) == 0 {
			return nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("read %s: %w", f.Name, err)
		}
		why := ""
		if err != nil {
			why = "the last line is truncated"
		} else {
			why = v.line(bytes.TrimSuffix(text, []byte{'\n'}))
		}
		if why != "" {
			return &BrokenError{f.Name, n, why}
		}
	}
}

// line checks one line and returns what is wrong with it, "" if it is valid.
func (v *verifier) line(text []byte) string {
	p, err := placeOf(text)
	if err != nil {
		return err.Error()
	}
	h, _ := headOf(text)
	c := v.chains[p.Node]
	if c == nil {
		if p.Seq == 1 && p.Prev != (digest{}) {
			return "it is numbered as the first record, but refers to an earlier one: it was altered"
		}
		c = &Chain{Node: p.Node, First: p.Seq, end: head{p.Seq - 1, p.Prev}}
		v.chains[p.Node] = c
		v.list = append(v.list, c)
	}
	switch want := c.end.Seq + 1; {
	case p.Seq > want:
		return fmt.Sprintf("record %d of node %q follows record %d: %d missing", p.Seq, p.Node, c.end.Seq, p.Seq-want)
	case p.Seq < want:
		return fmt.Sprintf("record %d of node %q follows record %d: it is out of order or duplicated", p.Seq, p.Node, c.end.Seq)
	case p.Prev != c.end.Hash:
		return fmt.Sprintf("record %d of node %q does not follow from the line before it: that line was altered, or this one",
			p.Seq, p.Node)
	}
	c.end, c.Last = h, p.Seq
	c.Lines++
	return ""
}

// checkEnd compares the chain with the head that the node stored.
func (v *verifier) checkEnd(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var kept head
	if err := json.Unmarshal(text, &kept); err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	if len(v.list) != 1 {
		return fmt.Errorf("the files contain the records of %d nodes, but a head file belongs to a single node", len(v.list))
	}
	c := v.list[0]
	switch {
	case c.Last < kept.Seq:
		return &BrokenError{File: file, Why: fmt.Sprintf("node %q has written record %d, and the files end at %d: %d missing at the end",
			c.Node, kept.Seq, c.Last, kept.Seq-c.Last)}
	case c.Last == kept.Seq && c.end.Hash != kept.Hash:
		return &BrokenError{File: file, Why: fmt.Sprintf("record %d of node %q is not the one that it wrote", c.Last, c.Node)}
	}
	return nil
}
