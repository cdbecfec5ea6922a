package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// target is the cluster to measure.
type target struct {
	addresses []string
	token     string
	mount     string
	timeout   time.Duration
	pids      []int // of the nodes, to measure their processor time; may be nil
}

// The load is sent with epoll, and the nodes are measured through /proc.
var errNeedsLinux = errors.New("this measurement needs Linux: run it where the nodes run")

// Command is "leasehold bench" on the given operating system.
func Command(system string) *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure a running cluster",
		Long: `Measures a running cluster through its HTTP API. Start one with "scripts/cluster.sh up" and export
the two variables that it prints. Leases are issued in a mount of type "lease" that the run enables
and disables. It needs Linux.`,
		Example: "  leasehold bench ops -clients=64 -duration=10s\n  leasehold bench revoke-prefix -leases=100000",
		RunE:    kit.Group,
	}
	f := cmd.PersistentFlags()
	f.StringSliceVar(&t.addresses, "node", nil, "address of a node, repeatable; the first takes the load (default: VAULT_ADDR)")
	f.StringVar(&t.mount, "mount", "bench", "path of the mount to use")
	f.IntSliceVar(&t.pids, "pid", nil, "process ID of a node on this machine, repeatable: shows the nodes' processor time")
	f.DurationVar(&t.timeout, "request-timeout", 30*time.Second, "timeout of one request")
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.HasSubCommands() {
			return nil // the command group itself measures nothing
		}
		if system != "linux" {
			return errNeedsLinux
		}
		if len(t.addresses) == 0 {
			addr := os.Getenv("VAULT_ADDR")
			if addr == "" {
				return kit.Usagef("No address: set VAULT_ADDR, or pass -node=http://127.0.0.1:8210.")
			}
			t.addresses = strings.Split(addr, ",")
		}
		t.token = os.Getenv("VAULT_TOKEN")
		if t.token == "" {
			return kit.Usagef("No token: set VAULT_TOKEN to one that may enable mounts and revoke prefixes.")
		}
		return nil
	}
	cmd.AddCommand(opsCommand(&t), prefixCommand(&t), massCommand(&t), expiryCommand(&t), fillCommand(&t), failoverCommand(&t),
		auditCommand(&t), hangingCommand(&t), loginsCommand(&t), stormCommand(), watchersCommand(&t), batchCommand(&t), scaleCommand(&t))
	return cmd
}

// control opens a connection to the first node for requests that are not measured.
func (t *target) control() (*conn, error) { return newConn(t.addresses[0], t.token, 10*time.Minute) }

// enable enables the mount, if it does not exist, with TTLs that are long enough for any run.
func (t *target) enable() error {
	c, err := t.control()
	if err != nil {
		return err
	}
	defer c.close()
	status, body, err := c.do("POST", "/v1/sys/mounts/"+t.mount, []byte(`{"type":"lease","description":"leasehold bench"}`))
	if err == nil && status == 400 && strings.Contains(string(body), "already in use") {
		return nil
	}
	return want(status, body, err, 204)
}

// disable revokes all leases of the mount and removes it.
func (t *target) disable() error {
	c, err := t.control()
	if err != nil {
		return err
	}
	defer c.close()
	status, body, err := c.do("DELETE", "/v1/sys/mounts/"+t.mount, nil)
	return want(status, body, err, 204, 202)
}

// begin moves the address of the leader to the front, and enables the mount for the leases.
func (t *target) begin(ctx context.Context) error {
	if err := t.leaderFirst(ctx); err != nil {
		return err
	}
	return t.enable()
}

// leaderFirst moves the address of the leader to the front.
func (t *target) leaderFirst(ctx context.Context) error {
	c, err := t.control()
	if err != nil {
		return err
	}
	defer c.close()
	var response struct {
		LeaderAddress string `json:"leader_address"`
	}
	for deadline := time.Now().Add(10 * time.Second); ; {
		status, body, err := c.do("GET", "/v1/sys/leader", nil)
		if err := want(status, body, err, 200); err != nil {
			return err
		}
		if err := json.Unmarshal(body, &response); err != nil {
			return err
		}
		if response.LeaderAddress != "" {
			break
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			return errors.New("the cluster has no leader")
		}
		time.Sleep(50 * time.Millisecond)
	}
	rest := t.addresses
	t.addresses = []string{response.LeaderAddress}
	for _, a := range rest {
		if a != response.LeaderAddress {
			t.addresses = append(t.addresses, a)
		}
	}
	return nil
}

// localNodes returns the addresses of the cluster that scripts/cluster.sh runs, unless three or more were given.
func (t *target) localNodes() []string {
	if len(t.addresses) < 3 {
		return []string{"http://127.0.0.1:8210", "http://127.0.0.1:8220", "http://127.0.0.1:8230"}
	}
	return t.addresses
}

// first returns a copy of t with only its first address, the node that receives the load.
func (t *target) first() target {
	one := *t
	one.addresses = t.addresses[:1]
	return one
}

// issueRequest returns a request that creates a lease below path.
func issueRequest(path string, ttl int) request {
	return request{"POST", "/v1/" + path, fmt.Appendf(nil, `{"ttl":%d}`, ttl)}
}

func issue(c *conn, path string, ttl int) (string, error) {
	r := issueRequest(path, ttl)
	status, body, err := c.do(r.method, r.path, r.body)
	if err != nil {
		return "", err
	}
	return issued(status, body)
}

// issued parses the response to an issueRequest.
func issued(status int, body []byte) (string, error) {
	if err := want(status, body, nil, 200); err != nil {
		return "", err
	}
	return leaseID(body)
}

// byID returns a request about one lease.
func byID(path, id, more string) request {
	return request{"PUT", "/v1/sys/leases/" + path, fmt.Appendf(nil, `{"lease_id":%q%s}`, id, more)}
}

// leaseID extracts the lease ID from a response without decoding all of it.
func leaseID(body []byte) (string, error) {
	const key = `"lease_id":"`
	s := string(body)
	i := strings.Index(s, key)
	if i < 0 {
		return "", fmt.Errorf("no lease_id in %.200s", s)
	}
	s = s[i+len(key):]
	end := strings.IndexByte(s, '"')
	if end <= 0 {
		return "", errors.New("empty lease_id: is the mount of type lease?")
	}
	return s[:end], nil
}

// fill creates count leases below path and returns their IDs.
func fill(ctx context.Context, t target, path string, count, clients, ttl int) ([]string, *sample, error) {
	clients = min(clients, count)
	ids := make([][]string, clients)
	r := issueRequest(path, ttl)
	left := count
	s, err := load(ctx, t, clients, work{
		next: func(int, int) (request, bool) {
			left--
			return r, left >= 0
		},
		check: func(w, status int, body []byte) error {
			id, err := issued(status, body)
			if err == nil {
				ids[w] = append(ids[w], id)
			}
			return err
		},
	})
	if err != nil {
		return nil, nil, err
	}
	var all []string
	for _, part := range ids {
		all = append(all, part...)
	}
	return all, s, nil
}
