package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// target is the cluster to measure.
type target struct {
	addresses  []string      // the URLs of the nodes; leaderFirst puts the leader's first
	httpHeader http.Header   // has the token and the namespace
	header     header        // the same, for a conn
	mount      string        // the path of the mount for the leases
	timeout    time.Duration // the value of -request-timeout; some measurements use fixed timeouts instead
	pids       []int         // the process IDs of the nodes, to measure their processor time; may be nil
}

// errNeedsLinux refuses other systems, because the load is sent with epoll, and the nodes are measured through /proc.
var errNeedsLinux = errors.New("this measurement needs Linux: run it where the nodes run")

// Command returns the command "leasehold bench". system is the operating system, as in runtime.GOOS.
func Command(system string, conn *kit.Connection) *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure a running cluster",
		Long: `Measures a running cluster through its HTTP API. Start one with "scripts/cluster.sh up" and export
the two variables that it prints. Leases are issued in a mount of type "lease" that the run enables
and disables. It refuses a mount whose description is not "leasehold bench"; only "fill" also adds
leases to others. It needs Linux, and plain http.`,
		Example: "  leasehold bench ops -clients=64 -duration=10s\n  leasehold bench revoke-prefix -leases=100000",
		RunE:    kit.Group,
	}

	f := cmd.PersistentFlags()
	f.StringSliceVar(&t.addresses, "node", nil, "address of a node, repeatable; the first takes the load (default: -address or VAULT_ADDR)")
	f.StringVar(&t.mount, "mount", "bench", "path of the mount to use")
	f.IntSliceVar(&t.pids, "pid", nil, "process ID of a node on this machine, repeatable: shows the nodes' processor time")
	f.DurationVar(&t.timeout, "request-timeout", 30*time.Second, "timeout of one request")

	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		// The group itself measures nothing, and so needs neither Linux nor a cluster.
		if cmd.HasSubCommands() {
			return nil
		}
		if system != "linux" {
			return errNeedsLinux
		}
		return t.find(conn)
	}

	cmd.AddCommand(opsCommand(&t), prefixCommand(&t), massCommand(&t), expiryCommand(&t), fillCommand(&t), failoverCommand(&t),
		auditCommand(&t), hangingCommand(&t), loginsCommand(&t), stormCommand(), watchersCommand(&t), batchCommand(&t), scaleCommand(&t))
	return cmd
}

// find takes the cluster and the token from the flags, variables and token file that every command reads. -node replaces the address.
func (t *target) find(conn *kit.Connection) error {
	config, err := conn.Config()
	if err != nil {
		return err
	}

	// The -output flags replace the transport with one that prints requests. The measurements do not use it, and would really send them.
	if config.Transport != nil {
		return kit.Usagef("A measurement cannot show its requests instead of sending them: leave out the -output flag.")
	}
	if config.Token == "" {
		return kit.Usagef("No token: log in, or set VAULT_TOKEN, with one that may enable mounts and revoke prefixes.")
	}

	if len(t.addresses) == 0 {
		for address := range strings.SplitSeq(cmp.Or(config.Address, client.DefaultAddress), ",") {
			t.addresses = append(t.addresses, strings.TrimRight(strings.TrimSpace(address), "/"))
		}
	}
	t.mount = kit.CleanPath(t.mount)

	t.httpHeader = config.Header
	t.httpHeader.Set(tokenHeader, config.Token)
	if config.Namespace != "" {
		t.httpHeader.Set("X-Vault-Namespace", config.Namespace)
	}
	t.header = headerOf(t.httpHeader)
	return nil
}

const tokenHeader = "X-Vault-Token"

// withoutToken returns the header for logins.
func (t *target) withoutToken() header {
	h := t.httpHeader.Clone()
	h.Del(tokenHeader)
	return headerOf(h)
}

// read reads an API path, and decodes the field "data" of the response into data.
func (t *target) read(path string, data any) error {
	c, err := t.control()
	if err != nil {
		return err
	}
	defer c.close()

	status, body, err := c.do("GET", "/v1/"+path, nil)
	if err := want(status, body, err, 200); err != nil {
		return err
	}
	return json.Unmarshal(body, &struct{ Data any }{data})
}

// control returns a conn to the first node, with a long timeout, for requests that are not part of the load.
func (t *target) control() (*conn, error) { return newConn(t.addresses[0], t.header, 10*time.Minute) }

// begin moves the address of the leader to the front, and enables the mount for the leases.
func (t *target) begin(ctx context.Context) error {
	if err := t.leaderFirst(ctx); err != nil {
		return err
	}
	return t.enable()
}

// leaderFirst waits for a leader and puts its address first, whether or not it was among the given ones.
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

// allNodes returns the addresses of the nodes in the order in which scripts/cluster.sh numbers them: the given ones if there are three
// or more, and otherwise the members by name.
func (t *target) allNodes() ([]string, error) {
	if len(t.addresses) >= 3 {
		return t.addresses, nil
	}

	var status struct {
		Nodes []client.HANode `json:"nodes"`
	}
	if err := t.read("sys/ha-status", &status); err != nil {
		return nil, fmt.Errorf("list the members: %w", err)
	}
	if len(status.Nodes) < 3 {
		return nil, errors.New("this measurement needs three nodes: start them with \"scripts/cluster.sh up\"")
	}

	slices.SortFunc(status.Nodes, func(a, b client.HANode) int { return strings.Compare(a.NodeID, b.NodeID) })
	var addresses []string
	for _, node := range status.Nodes {
		addresses = append(addresses, node.APIAddress)
	}
	return addresses, nil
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

// issue creates a lease below path, and returns its ID. ttl is in seconds.
func issue(c *conn, path string, ttl int) (string, error) {
	r := issueRequest(path, ttl)
	status, body, err := c.do(r.method, r.path, r.body)
	if err != nil {
		return "", err
	}
	return issued(status, body)
}

// issued returns the lease ID from the response to an issueRequest, or an error if the request was refused.
func issued(status int, body []byte) (string, error) {
	if err := want(status, body, nil, 200); err != nil {
		return "", err
	}
	return leaseID(body)
}

// byID returns a request to sys/leases/PATH about one lease. more holds further fields of the body, as JSON with a leading comma.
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

// fill sends count requests for leases below path, and returns the IDs of those that were issued. Requests that fail are only counted in
// the sample.
func fill(ctx context.Context, t target, path string, count, clients, ttl int) ([]string, *sample, error) {
	clients = min(clients, count)
	ids := make([][]string, clients)
	r := issueRequest(path, ttl)
	left := count

	// A load calls both functions from one goroutine, so left and ids need no lock.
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
