//go:build manual

package neighbours

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	// reviewToken is the action of a Kubernetes API server. The other actions are those of the webhook engine.
	reviewToken = "review"
	// inventorySize is how many credentials a service lists before its inventory hangs.
	inventorySize = 150_000
)

// service stands in for the receiver of a webhook engine, and for a Kubernetes API server.
type service struct {
	url     string
	hangs   []string // the actions to which it never responds
	hanging gauge    // the calls of those actions
	listed  atomic.Int64
}

// serviceCall has the fields that a service reads of either kind of request.
type serviceCall struct {
	Action, Mark, After string
	Limit               int
	Spec                *struct{ Audiences []string }
}

func startService(b *testing.B, hangs ...string) *service {
	s := &service{hangs: hangs}
	server := httptest.NewServer(s)
	s.url = server.URL

	// The nodes still run when this is called, and Close alone would wait for their calls.
	b.Cleanup(func() { server.Config.Close() })
	return s
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call serviceCall
	body, _ := io.ReadAll(r.Body)
	json.Unmarshal(body, &call)
	if call.Spec != nil {
		call.Action = reviewToken
	}

	// A name in the inventory is the mark and a number.
	last, _ := strconv.Atoi(strings.TrimPrefix(call.After, call.Mark+"-"))

	switch {
	case slices.Contains(s.hangs, call.Action), last >= inventorySize:
		defer s.hanging.enter()()
		<-r.Context().Done()

	case call.Action == reviewToken:
		user := fields{"username": podAccount, "uid": "1"}
		w.WriteHeader(http.StatusCreated)
		w.Write(encode(fields{"status": fields{"authenticated": true, "audiences": call.Spec.Audiences, "user": user}}))

	case call.Action == "inventory":
		var items []fields
		for i := range call.Limit {
			items = append(items, fields{"external_name": fmt.Sprintf("%s-%024d", call.Mark, last+1+i)})
		}
		s.listed.Add(int64(len(items)))
		w.Write(encode(fields{"items": items, "more": true}))
	}
}

// listen serves each connection to a new port until the scenario ends, and returns the address.
func listen(b *testing.B, serve func(net.Conn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
	return listener.Addr().String()
}

// startSilentDatabase returns the address of a server that accepts connections and never responds.
func startSilentDatabase(b *testing.B) string {
	return listen(b, func(conn net.Conn) { io.Copy(io.Discard, conn) })
}

// startCollector returns the address of a collector of audit records that reads at most so many bytes a second from each node.
func startCollector(b *testing.B, rate int64, received *atomic.Int64) string {
	const steps = 100
	return listen(b, func(conn net.Conn) {
		for range time.Tick(time.Second / steps) {
			n, err := io.CopyN(io.Discard, conn, rate/steps)
			received.Add(n)
			if err != nil {
				return
			}
		}
	})
}

func encode(body any) []byte {
	text, err := json.Marshal(body)
	if err != nil {
		panic(err)
	}
	return text
}
