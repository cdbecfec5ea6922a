//go:build manual

package neighbours

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

const (
	ports = "79"
	// certificateHeader carries a client's certificate. The nodes treat loopback as a proxy that terminates TLS.
	certificateHeader = "Client-Cert"
	adminPolicy       = `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`
)

// fields is the body of a request.
type fields = map[string]any

// cluster is the three nodes of one scenario.
type cluster struct {
	*harness.Cluster
	b *testing.B

	leader, follower string // addresses
	operator         *admin // has the root token
}

// startCluster starts three nodes with so many MiB each, which end with the scenario.
func startCluster(b *testing.B, mib int) *cluster {
	nodes, err := harness.StartPrepared(3, ports, func(string) ([]string, error) {
		return append(harness.Steady(),
			fmt.Sprintf("LEASEHOLD_MEMORY_LIMIT=%dMiB", mib),
			"LEASEHOLD_LISTENER__X_FORWARDED_FOR_AUTHORIZED_ADDRS=127.0.0.1",
			"LEASEHOLD_LISTENER__X_FORWARDED_FOR_CLIENT_ADDR=true",
			"LEASEHOLD_LISTENER__X_FORWARDED_FOR_CLIENT_CERT_HEADER="+certificateHeader,
			"LEASEHOLD_LISTENER__X_FORWARDED_FOR_CLIENT_CERT_HEADER_DECODERS=RFC9440",
		), nil
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(nodes.Wipe)

	leader, err := nodes.Leader()
	if err != nil {
		b.Fatal(err)
	}

	c := &cluster{Cluster: nodes, b: b, leader: nodes.Nodes[leader], follower: nodes.Nodes[(leader+1)%len(nodes.Nodes)]}
	c.operator = c.newAdmin("", nodes.Token)
	return c
}

// newClient returns a client with connections of its own.
func (c *cluster) newClient(config client.Config) *client.Client {
	// The transport keeps connections that it has opened and then not needed. A node closes those after 5 s, which would fail a call that
	// takes one at that moment.
	transport := &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: 3 * time.Second}
	c.b.Cleanup(transport.CloseIdleConnections)

	config.Transport = transport
	api, err := client.New(config)
	if err != nil {
		c.b.Fatal(err)
	}
	return api
}

// addTeam gives a team a namespace as docs/operate/namespaces.md does, and returns its administrator.
func (c *cluster) addTeam(name string) *admin {
	c.operator.write("sys/namespaces/"+name, nil)
	c.operator.write(name+"/sys/policies/acl/admin", fields{"policy": adminPolicy})
	token := c.operator.write(name+"/auth/token/create", fields{"policies": []string{"admin"}, "ttl": "8h"})

	c.limitTeam(name, 2000, 32<<20)
	return c.newAdmin(name, token.Auth.ClientToken)
}

// fillAQuarter stores values in the root namespace until the leader uses about a quarter of its memory, which is what the manual advises.
func (c *cluster) fillAQuarter(mib int) {
	// An empty node has about so much in use once it has served the quiet team.
	const emptyMiB, valuesPerMiB = 32, 5

	c.operator.mount("stored", "kv")
	value := fields{"value": strings.Repeat("x", 200_000)}
	for i := range (mib/4 - emptyMiB) * valuesPerMiB {
		c.operator.write(fmt.Sprint("stored/", i), value)
	}
}

// limitTeam sets a team's quota of leases, and its limit of stored bytes if the build has such limits.
func (c *cluster) limitTeam(name string, leases, bytes int) {
	c.operator.write("sys/quotas/lease-count/"+name, fields{"path": name + "/", "max_leases": leases, "inheritable": true})

	if status, _, _ := c.Do(0, "GET", "/v1/sys/quotas/storage", ""); status != http.StatusNotFound {
		c.operator.write("sys/quotas/storage/"+name, fields{"max_bytes": bytes})
	}
}

// admin sets a namespace up. Any failure ends the scenario.
type admin struct {
	b     *testing.B
	api   *client.Client
	token string
}

func (c *cluster) newAdmin(namespace, token string) *admin {
	// The retries carry a long set-up past the team's rate limit.
	config := client.Config{Address: c.leader, Namespace: namespace, Token: token, MaxRetries: 10}
	return &admin{b: c.b, api: c.newClient(config), token: token}
}

func (a *admin) write(path string, body fields) *client.Secret {
	a.b.Helper()
	secret, err := a.api.Write(a.b.Context(), path, body)
	if err != nil {
		a.b.Fatal(err)
	}
	return secret
}

func (a *admin) mount(path, engine string) { a.write("sys/mounts/"+path, fields{"type": engine}) }

func (a *admin) enableAuth(method string) { a.write("sys/auth/"+method, fields{"type": method}) }

// mountWebhook mounts a webhook engine whose role "app" calls the service.
func (a *admin) mountWebhook(path string, service *service) {
	a.mount(path, "webhook")
	a.write(path+"/config", fields{"allowed_hosts": []string{"127.0.0.1"}})
	a.write(path+"/roles/app", fields{
		"issue_url": service.url, "renew_url": service.url, "revoke_url": service.url, "secret": "the secret of the benchmark",
	})
}

// issue takes n leases at a path, and returns their IDs.
func (a *admin) issue(path string, n int, ttl time.Duration) (ids []string) {
	a.b.Helper()
	item := client.BatchItem{Operation: client.BatchIssue, Path: path, Parameters: fields{"ttl": ttl.String()}}

	for items := range slices.Chunk(slices.Repeat([]client.BatchItem{item}, n), 1000) {
		results, err := a.api.Batch(a.b.Context(), items)
		if err != nil {
			a.b.Fatal(err)
		}

		for _, result := range results {
			if err := result.Err(); err != nil {
				a.b.Fatal(err)
			}
			ids = append(ids, result.LeaseID)
		}
	}
	return ids
}
