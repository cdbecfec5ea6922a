package features

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const (
	tokenHeader = "X-Vault-Token"

	// fillClients is how many steps of repeat run at once.
	fillClients = 64
	// pollLimit is for how long a step is repeated until it succeeds.
	pollLimit = time.Minute
)

// call is one pass through the steps of a job.
type call struct {
	ctx       context.Context
	side      *side
	client    *api.Client
	variables map[string]string

	// answer is what the last request or command has returned, as a []byte, or the result of a Go client.
	answer any

	began time.Time
	took  time.Duration
}

// expand replaces the variables in a text. One that is not set stays, so that an error shows it.
func (c *call) expand(text string) string {
	return os.Expand(text, func(name string) string {
		if value, ok := c.variables[name]; ok {
			return value
		}
		return "$" + name
	})
}

// step is a part of a call.
type step func(*call) error

// all runs steps in order, until one fails.
func all(steps ...step) step {
	return func(c *call) error {
		for _, s := range steps {
			if err := s(c); err != nil {
				return err
			}
		}
		return nil
	}
}

// repeat runs a step n times, many at once, each with a new $key. What these keep is lost.
func repeat(n int, s step) step {
	return func(c *call) error {
		calls := make([]*call, n)
		for i := range calls {
			variables := maps.Clone(c.variables)
			variables["key"] = c.side.sizes.key(c.side.serial.Add(1))
			calls[i] = &call{ctx: c.ctx, side: c.side, client: c.client, variables: variables}
		}
		return each(c.ctx, calls, fillClients, s)
	}
}

// eventually repeats a step until it succeeds. It is for work that goes on after its response.
func eventually(s step) step { return poll(50*time.Millisecond, s) }

// soon is eventually for a short wait that is measured.
func soon(s step) step { return poll(5*time.Millisecond, s) }

func poll(interval time.Duration, s step) step {
	return func(c *call) error {
		return measure.Retry(c.ctx, pollLimit, interval, func(context.Context) error { return s(c) })
	}
}

// bySystem runs the one of two steps that is for the cluster's system.
func bySystem(leasehold, openBao step) step {
	return func(c *call) error {
		if c.side.OpenBao {
			return openBao(c)
		}
		return leasehold(c)
	}
}

// set sets a variable.
func set(variable, text string) step {
	return func(c *call) error {
		c.variables[variable] = c.expand(text)
		return nil
	}
}

// startClock begins the time that a call takes. A job uses it to leave out its first steps.
func startClock(c *call) error {
	c.began = time.Now()
	return nil
}

func stopClock(c *call) error {
	c.took = time.Since(c.began)
	return nil
}

// send makes a request. A status of 300 or more is an error.
func send(method, path, body string) step {
	return func(c *call) (err error) {
		c.answer, err = c.client.Send(c.ctx, method, c.expand(path), []byte(c.expand(body)))
		return err
	}
}

func get(path string) step       { return send(http.MethodGet, path, "") }
func list(path string) step      { return send("LIST", path, "") }
func put(path, body string) step { return send(http.MethodPut, path, body) }
func remove(path string) step    { return send(http.MethodDelete, path, "") }

func mount(path, engine string) step { return put("sys/mounts/"+path, `{"type": "`+engine+`"}`) }
func enableAuth(method string) step  { return put("sys/auth/"+method, `{"type": "`+method+`"}`) }

// through runs a step with another client.
func (s step) through(client func(*call) *api.Client) step {
	return func(c *call) error {
		usual := c.client
		defer func() { c.client = usual }()

		c.client = client(c)
		return s(c)
	}
}

// with adds a header to the requests of a step.
func (s step) with(header, value string) step {
	return s.through(func(c *call) *api.Client { return c.client.With(header, c.expand(value)) })
}

// as makes the requests of a step with another token, or with none if that is "".
func (s step) as(token string) step { return s.with(tokenHeader, token) }

// in makes the requests of a step in a namespace.
func (s step) in(namespace string) step { return s.with("X-Vault-Namespace", namespace) }

// atFollower sends the requests of a step to a follower.
func (s step) atFollower() step {
	return s.through(func(c *call) *api.Client {
		return c.side.clients[(c.side.leader+1)%len(c.side.clients)].With(tokenHeader, c.variables["token"])
	})
}

// cli runs the cluster's own binary as a client of the leader.
func cli(args ...string) step {
	return func(c *call) error { return program(c.side.Binary, args...)(c) }
}

// program runs a program, whose standard output is the answer. An exit code other than 0 is an error.
func program(name string, args ...string) step {
	return func(c *call) error {
		ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
		defer cancel()

		cmd := exec.CommandContext(ctx, name)
		for _, arg := range args {
			cmd.Args = append(cmd.Args, c.expand(arg))
		}

		// It gets none of the user's variables and files, which could lead it to another cluster.
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), c.expand("HOME=$dir"),
			c.expand("VAULT_ADDR=$leader"), c.expand("VAULT_TOKEN=$token"), c.expand("VAULT_CACERT=$ca")}

		out, err := cmd.Output()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			return fmt.Errorf("%s %s: %w: %.300s", name, args[0], err, bytes.TrimSpace(failed.Stderr))
		}
		c.answer = out
		return err
	}
}

// writeFile writes a text to a file.
func writeFile(path, text string) step {
	return func(c *call) error { return os.WriteFile(c.expand(path), []byte(c.expand(text)), 0o600) }
}

// readFile makes the content of a file the answer.
func readFile(path string) step {
	return func(c *call) (err error) {
		c.answer, err = os.ReadFile(c.expand(path))
		return err
	}
}

// encode returns a value as JSON, with the keys of maps in order.
func encode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // all values are literals, or were decoded from JSON
	}
	return string(text)
}
