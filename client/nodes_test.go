package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// asked is a cluster without a network. It records the requests to each node, except for health checks, and lets node
// respond.
type asked struct {
	hosts []string
	node  func(r *http.Request) (*http.Response, error)
}

func (a *asked) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/v1/sys/health" {
		a.hosts = append(a.hosts, r.URL.Host)
	}
	return a.node(r)
}

// hangs is a node that accepts requests and never responds.
func hangs(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestAddresses(t *testing.T) {
	for _, test := range []struct {
		address string
		more    []string
		want    []string
	}{
		{"", nil, []string{"https://127.0.0.1:8200"}},
		{"http://a:1", nil, []string{"http://a:1"}},
		{" http://a:1 , http://b:1,\n", nil, []string{"http://a:1", "http://b:1"}},
		{"http://a:1 http://b:1", nil, []string{"http://a:1", "http://b:1"}},
		{"HTTPS://a", []string{"https://[::1]:8200", "https://a"}, []string{"https://a", "https://[::1]:8200"}},
		{"", []string{"http://a:1,http://b:1", "", "http://c:1"}, []string{"http://a:1", "http://b:1", "http://c:1"}},
		{"http://a:1/v1/", []string{"http://b/lease/v1"}, []string{"http://a:1", "http://b/lease"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var got []string
			c := newClient(t, client.Config{Address: test.address, Addresses: test.more, MaxRetries: client.NoRetries,
				Transport: wire(func(r *http.Request) (*http.Response, error) {
					got = append(got, strings.TrimSuffix(r.URL.String(), "/v1/x"))
					return nil, syscall.ECONNREFUSED
				})})

			if first := c.Address(); first != test.want[0] {
				t.Errorf("%q and %q: got the address %s, want %s", test.address, test.more, first, test.want[0])
			}
			if _, err := c.Read(t.Context(), "x", nil); err == nil {
				t.Errorf("%q and %q: the read succeeded, want an error", test.address, test.more)
			}
			if !reflect.DeepEqual(got, test.want) {
				t.Errorf("%q and %q: got %q asked, want %q", test.address, test.more, got, test.want)
			}
		})
	}

	for address, want := range map[string]string{
		"http://a:1,b:8200": `address "b:8200": want http://host:port or https://host:port`,
		"https://::1:8200":  "goes in brackets, as in https://[::1]:8200",
		"::1":               "goes in brackets",
		"https://a:port":    "invalid port",
		"https://[::1":      "missing ']'",
		"https://:8200":     "want http",
	} {
		if _, err := client.New(client.Config{Address: address}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", address, err, want)
		}
	}
}

// A node that refuses or is unavailable causes no delay; the next call begins with the node that responded.
func TestTheNextNodeIsAsked(t *testing.T) {
	for name, down := range map[string]func() (*http.Response, error){
		"refused":   func() (*http.Response, error) { return nil, syscall.ECONNREFUSED },
		"no leader": func() (*http.Response, error) { return respond(503, `{"errors":["no leader"]}`), nil },
		"lost":      func() (*http.Response, error) { return nil, io.ErrUnexpectedEOF },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := &asked{node: func(r *http.Request) (*http.Response, error) {
					if r.URL.Host == "a" {
						return down()
					}
					return respond(200, `{}`), nil
				}}
				c := newClient(t, client.Config{Address: "http://a,http://b,http://c", MaxRetries: client.NoRetries, Transport: cluster})

				begin := time.Now()
				for _, c := range []*client.Client{c.WithToken("t"), c} {
					if _, err := c.RenewLease(t.Context(), "x", 0); err != nil {
						t.Error(err)
					}
				}

				if want := []string{"a", "b", "b"}; !reflect.DeepEqual(cluster.hosts, want) {
					t.Errorf("got %q asked, want %q", cluster.hosts, want)
				}
				if c.Address() != "http://b" {
					t.Errorf("address = %s, want http://b", c.Address())
				}
				if took := time.Since(begin); took != 0 {
					t.Errorf("got %v of waiting, want none", took)
				}
			})
		})
	}
}

// A node that hangs uses only a part of the caller's timeout, so that another one can respond within it. A node that
// is only slow is waited for.
func TestASilentNodeIsLeft(t *testing.T) {
	for _, test := range []struct {
		name    string
		timeout time.Duration // the caller's timeout
		limit   time.Duration // AttemptTimeout
		alive   bool
		takes   time.Duration // time of the first node's response
		want    []string
		within  time.Duration
	}{
		{"hangs", time.Minute, 0, false, time.Hour, []string{"a", "b"}, 4 * time.Second},
		{"hangs, and the caller has little time", 3 * time.Second, 0, false, time.Hour, []string{"a", "b"}, time.Second},
		{"takes long", time.Minute, 0, true, 40 * time.Second, []string{"a"}, 40 * time.Second},
		{"takes too long", time.Minute, 10 * time.Second, true, 40 * time.Second, []string{"a", "b"}, 10 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := &asked{node: func(r *http.Request) (*http.Response, error) {
					switch {
					case r.URL.Host != "a" || (test.alive && r.URL.Path == "/v1/sys/health"):
						return respond(200, `{}`), nil
					}

					ctx, cancel := context.WithTimeout(r.Context(), test.takes)
					defer cancel()
					_, err := hangs(r.WithContext(ctx))
					if r.Context().Err() != nil {
						return nil, err
					}
					return respond(200, `{}`), nil
				}}

				c := newClient(t, client.Config{Address: "http://a,http://b,http://c", AttemptTimeout: test.limit, Transport: cluster})
				ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
				defer cancel()

				begin := time.Now()
				if _, err := c.RenewLease(ctx, "x", 0); err != nil {
					t.Error(err)
				}
				if took := time.Since(begin); took > test.within {
					t.Errorf("got an answer after %v, want it within %v", took, test.within)
				}
				if !reflect.DeepEqual(cluster.hosts, test.want) {
					t.Errorf("got %q asked, want %q", cluster.hosts, test.want)
				}
			})
		})
	}
}

// A call whose secret is returned only once is not retried if it may have arrived, and the caller gets the code
// Uncertain.
func TestWhatIsAnsweredOnceIsSentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := map[string]func(c *client.Client) error{
			"unwrap": func(c *client.Client) error { _, err := c.Unwrap(t.Context(), "w"); return err },
			"unwrap by path": func(c *client.Client) error {
				_, err := c.Write(t.Context(), "/ns/sys/wrapping/unwrap", nil)
				return err
			},
			"unwrap by reading": func(c *client.Client) error {
				_, err := c.Read(t.Context(), "cubbyhole/response", nil)
				return err
			},
			"rewrap":           func(c *client.Client) error { _, err := c.Rewrap(t.Context(), "w"); return err },
			"init":             func(c *client.Client) error { _, err := c.Init(t.Context()); return err },
			"restore":          func(c *client.Client) error { return c.RestoreSnapshot(t.Context(), strings.NewReader("x"), false) },
			"renew, any times": func(c *client.Client) error { _, err := c.RenewLease(t.Context(), "x", 0); return err },
		}

		for name, call := range calls {
			for _, fault := range []struct {
				err  error
				code client.Code
				want []string
			}{
				{syscall.ECONNREFUSED, client.Unavailable, []string{"a", "b"}},
				{io.ErrUnexpectedEOF, client.Uncertain, []string{"a"}},
			} {
				cluster := &asked{node: func(*http.Request) (*http.Response, error) { return nil, fault.err }}
				err := call(newClient(t, client.Config{Address: "http://a,http://b", Transport: cluster}))
				if client.CodeOf(err) != fault.code {
					t.Errorf("%s, %v: got %v of code %v, want %v", name, fault.err, err, client.CodeOf(err), fault.code)
				}
				if !errors.Is(err, fault.err) {
					t.Errorf("%s, %v: got %v, want it to wrap the fault", name, fault.err, err)
				}

				got := slices.Compact(slices.Clone(cluster.hosts[:min(2, len(cluster.hosts))]))
				if name == "renew, any times" {
					fault.want = []string{"a", "b"}
				}
				if !reflect.DeepEqual(got, fault.want) {
					t.Errorf("%s, %v: got %q asked, want %q first", name, fault.err, cluster.hosts, fault.want)
				}
				if len(fault.want) == 1 && len(cluster.hosts) != 1 {
					t.Errorf("%s, %v: got %q asked, want a single request", name, fault.err, cluster.hosts)
				}
			}
		}
	})
}

// If an earlier attempt may have been carried out, the failure of the last one does not change that.
func TestDoubtStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, addresses := range []string{"http://a", "http://a,http://b"} {
			n := 0
			c := newClient(t, client.Config{Address: addresses, Transport: wire(func(*http.Request) (*http.Response, error) {
				n++
				if n == 1 {
					return nil, io.ErrUnexpectedEOF
				}
				return respond(503, `{"errors":["no leader"]}`), nil
			})})

			_, err := c.Write(t.Context(), "a", nil)
			refused, ok := errors.AsType[*client.Error](err)
			if client.CodeOf(err) != client.Uncertain {
				t.Errorf("%s: got %v of code %v, want uncertain", addresses, err, client.CodeOf(err))
			}
			if !ok || refused.StatusCode != 503 {
				t.Errorf("%s: got %v, want the last answer, a 503", addresses, err)
			}
		}
	})
}

// The code of an error shows whether the call was sent, over real connections too.
func TestCodesOfConnections(t *testing.T) {
	c := newClient(t, client.Config{Address: "http://" + refusingAddress(t), MaxRetries: client.NoRetries})
	_, err := c.Read(t.Context(), "a", nil)
	if client.CodeOf(err) != client.Unavailable {
		t.Errorf("nobody listens: got %v of code %v, want unavailable", err, client.CodeOf(err))
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("nobody listens: got %v, want it to wrap ECONNREFUSED", err)
	}

	c = newServer(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	if _, err := c.Write(t.Context(), "sys/wrapping/unwrap", nil); client.CodeOf(err) != client.Uncertain {
		t.Errorf("the connection broke: got %v of code %v, want uncertain", err, client.CodeOf(err))
	}
}

func TestACallWithoutAResponseInTimeIsUncertain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newServerInMemory(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := c.Read(ctx, "a", nil)
		if client.CodeOf(err) != client.Uncertain {
			t.Errorf("no answer in time: got %v of code %v, want uncertain", err, client.CodeOf(err))
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("no answer in time: got %v, want it to wrap DeadlineExceeded", err)
		}
	})
}

// refusingAddress returns a local address that refuses connections. It is the near end of an open connection, so that no other
// process can get the port.
func refusingAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn.LocalAddr().String()
}

func TestEventsAskEachNodeOnceWithoutRetries(t *testing.T) {
	for name, failure := range map[string]error{
		"the nodes are down":           &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
		"their certificates are wrong": &tls.CertificateVerificationError{Err: errors.New("expired")},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := &asked{node: func(*http.Request) (*http.Response, error) { return nil, failure }}
			c := newClient(t, client.Config{Address: "https://a,https://b,https://c", MaxRetries: client.NoRetries, Transport: cluster})

			for event, err := range c.Events(t.Context(), client.EventFilter{}) {
				if err == nil {
					t.Fatalf("got the event %+v, want an error", event)
				}
			}
			if want := []string{"a", "b", "c"}; !slices.Equal(cluster.hosts, want) {
				t.Errorf("got %q asked, want %q", cluster.hosts, want)
			}
		})
	}
}
