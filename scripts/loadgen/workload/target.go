package workload

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// target is the cluster to measure.
type target struct {
	addresses []string          // the URLs of the nodes; leaderFirst puts the leader's first
	config    api.Config        // how to call a node, without its address
	mount     string            // the path of the mount for the leases
	nodes     measure.Processes // whose CPU time is measured; may be nil
}

// onTarget adds the flags that name the cluster to those of a workload. The target is complete when the workload runs.
func onTarget(define func(*flag.FlagSet, *target) command.Run) func(*flag.FlagSet) command.Run {
	return func(flags *flag.FlagSet) command.Run {
		t := new(target)
		addresses := command.List(flags, "node", "addresses of nodes, in place of VAULT_ADDR")
		pids := command.List(flags, "pid", "process IDs of the nodes on this machine, to show their CPU time")
		flags.StringVar(&t.config.Token, "token", "", "the token, in place of VAULT_TOKEN")
		flags.StringVar(&t.config.Namespace, "namespace", "", "the namespace, in place of VAULT_NAMESPACE")
		command.Duration(flags, &t.config.Timeout, "request-timeout", 30*time.Second, "timeout of one request")
		flags.StringVar(&t.mount, "mount", "bench", "path of the mount to use")
		run := define(flags, t)

		return func(ctx context.Context) error {
			if err := t.complete(*addresses, *pids); err != nil {
				return err
			}
			return run(ctx)
		}
	}
}

// complete takes what the flags have left open from the environment.
func (t *target) complete(addresses, pids []string) error {
	env, err := client.ConfigFromEnv()
	if err != nil {
		return err
	}

	t.mount = strings.Trim(t.mount, "/")
	t.config.Namespace = cmp.Or(t.config.Namespace, env.Namespace)
	t.config.Token = cmp.Or(t.config.Token, env.Token)
	if t.config.Token == "" {
		return errors.New("set VAULT_TOKEN to a token that may enable mounts and revoke prefixes")
	}

	if len(addresses) == 0 {
		addresses = strings.Split(cmp.Or(env.Address, client.DefaultAddress), ",")
	}
	for _, address := range addresses {
		t.addresses = append(t.addresses, strings.TrimRight(strings.TrimSpace(address), "/"))
	}

	for _, text := range pids {
		pid, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("-pid: %w", err)
		}
		t.nodes = append(t.nodes, pid)
	}
	return nil
}

// client returns a new client of a node.
func (t *target) client(address string) *api.Client { return t.clientWithin(address, t.config.Timeout) }

// clientWithin is client with another timeout.
func (t *target) clientWithin(address string, timeout time.Duration) *api.Client {
	config := t.config
	config.Address, config.Timeout = address, timeout
	return api.New(config)
}

// control returns a client of the first node, with a long timeout, for requests that are not part of the load.
func (t *target) control() *api.Client { return t.clientWithin(t.addresses[0], 10*time.Minute) }

// pool is the clients of a load, each with its own connection.
type pool []*api.Client

// pool returns so many clients, which are spread over the addresses.
func (t *target) pool(clients int, addresses ...string) pool {
	p := make(pool, clients)
	for i := range p {
		p[i] = t.client(addresses[i%len(addresses)])
	}
	return p
}

func (p pool) close() {
	for _, c := range p {
		c.Close()
	}
}

// leaderFirst waits for a leader and puts its address first, whether or not it was among the given ones.
func (t *target) leaderFirst(ctx context.Context) error {
	c := t.control()
	defer c.Close()

	var found client.Leader
	err := measure.Retry(ctx, 10*time.Second, 50*time.Millisecond, func(ctx context.Context) error {
		if err := c.Call(ctx, http.MethodGet, "sys/leader", nil, &found); err != nil || found.LeaderAddress != "" {
			return err
		}
		return errors.New("the cluster has no leader")
	})
	if err != nil {
		return err
	}

	others := slices.DeleteFunc(slices.Clone(t.addresses), func(address string) bool { return address == found.LeaderAddress })
	t.addresses = append([]string{found.LeaderAddress}, others...)
	return nil
}

// allNodes returns the addresses of the nodes in the order in which scripts/cluster.sh numbers them: the given ones if there are three
// or more, and otherwise the members by name. It must be called before leaderFirst.
func (t *target) allNodes(ctx context.Context) ([]string, error) {
	if len(t.addresses) >= 3 {
		return t.addresses, nil
	}

	c := t.control()
	defer c.Close()
	var status struct{ Nodes []client.HANode }
	if err := c.Read(ctx, "sys/ha-status", &status); err != nil {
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
