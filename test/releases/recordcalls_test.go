//go:build manual

package releases

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// has reports whether the release has reached a level.
func (r *recorder) has(level int) bool { return r.Level >= level }

// name returns the name of something in the current part.
func (r *recorder) name(what string) string { return r.part + "-" + what }

func (r *recorder) asRoot(method, path string, body any) call {
	return call{Method: method, Path: path, Token: r.RootToken, Body: body}
}

// must makes a call that has to succeed, with all of its parameters.
func (r *recorder) must(c call) answer {
	r.t.Helper()
	a := r.nodes.send(c)
	if a.Status >= 300 {
		r.t.Fatalf("%v: got %v, want a success", c, a)
	}

	warnings := strings.ToLower(fmt.Sprint(a.field("warnings")))
	if strings.Contains(warnings, "ignored") || strings.Contains(warnings, "unrecognized") {
		r.t.Fatalf("%v: the release ignores a parameter: %s", c, warnings)
	}
	return a
}

// text returns a field of an answer that must have it.
func (r *recorder) text(a answer, path ...string) string {
	r.t.Helper()
	value, _ := a.field(path...).(string)
	if value == "" {
		r.t.Fatalf("got %v, want the field %v", a, path)
	}
	return value
}

func (r *recorder) get(path string) answer {
	r.t.Helper()
	return r.must(r.asRoot("GET", path, nil))
}

func (r *recorder) write(path string, body object) answer {
	r.t.Helper()
	return r.must(r.asRoot("POST", path, body))
}

// store writes a path, and has it read back.
func (r *recorder) store(path string, body object) {
	r.t.Helper()
	r.write(path, body)
	r.readBack(path)
}

// mount enables an engine, and returns its path.
func (r *recorder) mount(name string, settings object) string {
	r.t.Helper()
	r.write("sys/mounts/"+r.name(name), settings)
	r.readBack("sys/mounts/" + r.name(name) + "/tune")
	return r.name(name)
}

// readBack adds GET requests to the recording. They are made when everything is stored.
func (r *recorder) readBack(paths ...string) {
	for _, path := range paths {
		r.ask(r.asRoot("GET", path, nil))
	}
}

// ask adds a call that changes nothing to the recording, unless it has that call already.
func (r *recorder) ask(c call) {
	if !slices.ContainsFunc(r.reads, func(q question) bool { return reflect.DeepEqual(q.call, c) }) {
		r.reads = append(r.reads, question{call: c})
	}
}

// askInVain adds a call to the recording that the release refuses.
func (r *recorder) askInVain(c call) { r.reads = append(r.reads, question{call: c, refused: true}) }

// use adds a call that changes something to the recording.
func (r *recorder) use(c call, fresh ...string) {
	r.uses = append(r.uses, question{call: c, fresh: fresh})
}

// useInVain adds a call to the recording that the release refuses after the uses before it.
func (r *recorder) useInVain(c call) { r.uses = append(r.uses, question{call: c, refused: true}) }

// answers asks the release the questions, in order.
func (r *recorder) answers(questions []question) (all []exchange) {
	for _, q := range questions {
		var a answer
		if !q.refused {
			a = r.must(q.call)
		} else if a = r.nodes.send(q.call); a.Status/100 != 4 {
			r.t.Fatalf("%v: got %v, want a refusal", q.call, a)
		}

		// Warnings and errors are prose, which any release may improve.
		for _, path := range append(q.fresh, "request_id", "warnings", "errors") {
			names := strings.Split(path, ".")
			parent, _ := a.field(names[:len(names)-1]...).(object)
			delete(parent, names[len(names)-1])
		}
		all = append(all, exchange{q.call, a})
	}
	return all
}
