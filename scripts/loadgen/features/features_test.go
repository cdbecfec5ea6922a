package features

// The tests are inside the package, since only the command is exported, and that needs real nodes.

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
)

// fakeSide returns a cluster without processes. It responds to "echo" with the request's body, and to any other path with 403.
func fakeSide(t *testing.T) *side {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/echo" {
			w.WriteHeader(http.StatusForbidden)
		}
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
	}))
	t.Cleanup(server.Close)

	clients := []*api.Client{api.New(api.Config{Address: server.URL})}
	return &side{Server: new(compare.Server), clients: clients, variables: map[string]string{}}
}

// oneSecond is a meter for which all work takes a second.
func oneSecond(_ context.Context, _ *side, work func() error) (time.Duration, error) {
	return time.Second, work()
}

func TestOnlyATurnWhoseCallsAllPassHasAFigure(t *testing.T) {
	echo := put("echo", `{"data": {"id": "$id", "keys": ["a", "b"], "empty": ""}}`)
	failOnce := func(c *call) error {
		if c.variables["id"] == "c0000003" {
			return errors.New("the third fails")
		}
		return nil
	}

	for _, c := range []struct {
		name             string
		given, do, check step
		wantErr          string
	}{
		{"the answers are right", nil, echo, all(equals("data.id", "$id"), counts("data.keys", 2), equals("data.keys.1", "b")), ""},
		{"a kept field is sent", all(echo, keep("kept", "data.id")), put("echo", `"$kept"`), equals("", "$id"), ""},
		{"a refusal is expected", nil, echo, refused(403, get("other")), ""},

		{"the preparation fails", get("other"), echo, all(), "status 403"},
		{"a request is refused", nil, get("other"), all(), "status 403"},
		{"one call of many fails", nil, failOnce, all(), "the third fails"},
		{"one repetition fails", nil, repeat(3, get("other")), all(), "status 403"},
		{"a command fails", nil, program("sh", "-c", "exit 2"), all(), "exit status 2"},
		{"a value is wrong", nil, echo, equals("data.id", "other"), `want "other"`},
		{"a list is short", nil, echo, counts("data.keys", 3), "2 elements"},
		{"a field is empty", nil, echo, has("data.empty"), "has no data.empty"},
		{"a text is missing", nil, echo, containsTimes("$id", 2), "1 times"},
		{"a text is there", nil, echo, lacks("keys"), "the answer has"},
		{"a refusal is missing", nil, echo, refused(403, echo), "has succeeded"},
		{"a refusal is another", nil, echo, refused(404, get("other")), "want the status 404"},
	} {
		t.Run(c.name, func(t *testing.T) {
			j := job{calls: 5, clients: 2, items: 4, given: c.given, check: c.check, meter: oneSecond}
			contender := &contender{side: fakeSide(t), do: c.do}

			err := j.turn(t.Context(), contender)

			var want []float64
			if c.wantErr == "" {
				want = []float64{1.0 / 20}
			} else if err == nil || !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("got the error %v, want one with %q", err, c.wantErr)
			}
			if !slices.Equal(contender.cpu, want) {
				t.Errorf("got the figures %v and the error %v, want %v", contender.cpu, err, want)
			}
		})
	}
}

func TestAPeerDoesOnlyTheJobsThatItHas(t *testing.T) {
	ours := &side{Server: new(compare.Server), level: since0_10}
	older := &side{Server: new(compare.Server), level: since0_10 - 1}
	openBao := &side{Server: &compare.Server{OpenBao: true}}

	for _, c := range []struct {
		name  string
		job   job
		sides []*side
		want  []*side
	}{
		{"there is no peer", job{}, []*side{ours}, []*side{ours}},
		{"OpenBao has it", job{}, []*side{ours, openBao}, []*side{ours, openBao}},
		{"OpenBao lacks it", job{level: onlyLeasehold}, []*side{ours, openBao}, []*side{ours}},
		{"an older build has it", job{level: onlyLeasehold}, []*side{ours, older}, []*side{ours, older}},
		{"an older build lacks it", job{level: since0_10}, []*side{ours, older}, []*side{ours}},
		{"there is an alternative", job{versus: new(alternative)}, []*side{ours, openBao}, []*side{ours, ours}},
	} {
		var got []*side
		for _, contender := range c.job.contenders(c.sides) {
			got = append(got, contender.side)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got the sides %v, want %v", c.name, got, c.want)
		}
	}
}

func TestTheTableBeginsWithTheWorst(t *testing.T) {
	of := func(name string, err error, figures ...[]float64) result {
		r := result{job: job{name: name}, err: err}
		for _, cpu := range figures {
			r.contenders = append(r.contenders, &contender{name: "OpenBao", cpu: cpu})
		}
		return r
	}

	var got strings.Builder
	printTables(&got, []result{
		of("alone", nil, []float64{2, 3}),
		of("good", nil, []float64{10e-6, 30e-6}, []float64{100e-6, 100e-6}),
		of("unmeasurable", nil, []float64{-1e-6}, []float64{1e-3}),
		of("bad", nil, []float64{0.04}, []float64{0.02}),
		of("broken", errors.New("refused"), []float64{1e-6}, []float64{1}),
	})

	const want = `|---|
| broken | **failed** | | | | |
| bad | 40 ms | OpenBao | 20 ms | 2.00 | 2.00 to 2.00 |
| good | 20 µs | OpenBao | 100 µs | 0.20 | 0.10 to 0.30 |
| alone | 2.5 s | | | | |
| unmeasurable | too few calls | OpenBao | 1.0 ms | | |
`
	if !strings.HasSuffix(got.String(), want) {
		t.Errorf("got\n%s\nwant it to end with\n%s", &got, want)
	}
}

func TestEveryJobHasItsOwnNameAndACheck(t *testing.T) {
	seen := map[string]bool{}
	for _, j := range allJobs(sizes{scale: 1}, nil) {
		if seen[j.name] {
			t.Errorf("two jobs are named %q", j.name)
		}
		seen[j.name] = true

		if j.calls < 1 || j.do == nil || j.check == nil {
			t.Errorf("%q lacks calls, do or check", j.name)
		}
	}
}

func TestRowsAreChosenByName(t *testing.T) {
	jobs := []job{{name: "kv1: read"}, {name: "kv1: write"}, {name: "tokens: read"}}

	got, err := choose(slices.Clone(jobs), "^kv", "write")
	if err != nil || len(got) != 1 || got[0].name != "kv1: read" {
		t.Errorf("got %v and the error %v, want only the first job", got, err)
	}
	if _, err := choose(jobs, "misspelt", ""); err == nil {
		t.Error("got no error for an expression that matches nothing")
	}
}

func TestSeedsVarySizesAndShapesRepeatably(t *testing.T) {
	if got := (sizes{scale: 0.5}).of("list", 1000, 5000); got != 500 {
		t.Errorf("got %d without a seed, want half of 1000", got)
	}

	lengths, shapes := map[int]bool{}, map[string]bool{}
	for seed := range uint64(30) {
		z := sizes{scale: 1, seed: seed}
		length, value := z.of("list", 1000, 2000), encode(z.value(50_000))
		lengths[length], shapes[z.shape(keyShapes)], shapes[z.shape(valueShapes)] = true, true, true

		if length < 1000/spread || length > 2000 {
			t.Errorf("seed %d: got the length %d, want a third of 1000 to 2000", seed, length)
		}
		if len(value) < 50_000 || len(value) > 60_000 {
			t.Errorf("seed %d: got a value of %d bytes, want about 50,000", seed, len(value))
		}
		if value != encode(z.value(50_000)) {
			t.Errorf("seed %d: got another value the second time", seed)
		}
	}

	if want := len(keyShapes) + len(valueShapes); len(shapes) != want || len(lengths) < 15 {
		t.Errorf("got %d shapes and %d lengths, want %d and at least 15", len(shapes), len(lengths), want)
	}
}
