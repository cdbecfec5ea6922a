package fsm_test

import (
	"strconv"
	"testing"
	"time"
)

// args are the arguments in a line of a script.
type args struct {
	t     testing.TB
	line  string
	plain []string
	named map[string]string
}

func (a *args) word() string {
	if len(a.plain) == 0 {
		a.t.Fatalf("%q lacks a word", a.line)
	}
	w := a.plain[0]
	a.plain = a.plain[1:]
	return w
}

func (a *args) rest() []string {
	list := a.plain
	a.plain = nil
	return list
}

func (a *args) get(name, otherwise string) string {
	v, ok := a.named[name]
	if !ok {
		return otherwise
	}
	delete(a.named, name)
	return v
}

func (a *args) duration(name string) int64 {
	v := a.get(name, "0s")
	d, err := time.ParseDuration(v)
	if err != nil {
		a.t.Fatalf("%q: %v", a.line, err)
	}
	return int64(d)
}

func (a *args) number(name string) int64 {
	n, err := strconv.ParseInt(a.get(name, "0"), 10, 64)
	if err != nil {
		a.t.Fatalf("%q: %v", a.line, err)
	}
	return n
}

func (a *args) yes(name string) bool { return a.get(name, "no") == "yes" }

func (a *args) finish() {
	if len(a.plain) > 0 {
		a.t.Fatalf("%q: unknown words %v", a.line, a.plain)
	}
	if len(a.named) > 0 {
		a.t.Fatalf("%q: unknown named arguments %v", a.line, a.named)
	}
}
