package compare

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
)

// policy allows the calls that are measured, and nothing else.
const policy = `
path "bench/*"           { capabilities = ["create", "update"] }
path "sys/leases/renew"  { capabilities = ["update"] }
path "sys/leases/lookup" { capabilities = ["update"] }
path "sys/leases/revoke" { capabilities = ["update"] }
`

// leasehold is the Cluster of Leasehold: three processes with its default settings, and engines at bench/ and locks/.
type leasehold struct {
	name        string
	setting     *Setting
	nodes       Nodes
	urls        []string   // the address of each node's API
	auditLogs   []*os.File // the standard output of each node
	root, token string     // the root token, and the token that the measured calls use

	clients  []*api.Client
	programs []*client.Client // the same clients, by package client
}

// startLeasehold starts a cluster of three nodes of a binary, and returns when it is ready for the measured calls. Tables show its name.
func (s *Setting) startLeasehold(ctx context.Context, name, binary string) (*leasehold, error) {
	dir, err := os.MkdirTemp(s.dir, "leasehold")
	if err != nil {
		return nil, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}

	// One random key of 32 bytes serves as both the seal key and the gossip key.
	key, keyFile := base64.StdEncoding.EncodeToString([]byte((rand.Text() + rand.Text())[:32])), filepath.Join(dir, "seal.key")
	if err := os.WriteFile(keyFile, []byte(key), 0o600); err != nil {
		return nil, err
	}

	l := &leasehold{name: name, setting: s, root: "root-" + rand.Text()}
	gossip := []string{s.Address(), s.Address(), s.Address()}
	for i := range gossip {
		address, home := s.Address(), filepath.Join(dir, fmt.Sprint("n", i))
		listens, reached, err := s.PeerAddress()
		if err != nil {
			return nil, err
		}

		node := command.Process(binary, "server", fmt.Sprint("-node-id=n", i), "-bootstrap-expect=3", "-log-level=error",
			"-storage-path="+home, "-seal-key-file="+keyFile,
			"-listener-address="+address, "-listener-cluster-address="+listens, "-cluster-addr="+reached,
			"-gossip-address="+gossip[i], "-gossip-retry-join="+strings.Join(gossip, ","), "-gossip-key-file="+keyFile)
		ca, cert, key := s.Certificate(i)
		if s.production {
			node.Args = append(node.Args, "-listener-tls-cert-file="+cert, "-listener-tls-key-file="+key,
				"-cluster-tls-ca-file="+ca, "-cluster-tls-cert-file="+cert, "-cluster-tls-key-file="+key)
		}
		node.Env = append(os.Environ(), "LEASEHOLD_BOOTSTRAP_ROOT_TOKEN="+l.root)

		// The nodes share a file system, so one path for the audit log would be one file for all. The audit log therefore goes to standard
		// output, which is a file of its own for each node.
		output, err := os.OpenFile(home+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		s.Defer(func() { output.Close() })
		node.Stdout, l.auditLogs = output, append(l.auditLogs, output)

		if err := s.Start(node); err != nil {
			return nil, err
		}
		l.nodes, l.urls = append(l.nodes, node), append(l.urls, s.URL(address))
	}

	if err := l.prepare(ctx); err != nil {
		return nil, err
	}
	return l, l.connect()
}

// prepare waits for the cluster, and mounts the engines. With production, it also creates the token for the measured calls, and enables
// the audit log if the setting asks for one.
func (l *leasehold) prepare(ctx context.Context) error {
	if _, err := l.Leader(ctx); err != nil {
		return err
	}
	admin := l.admin()
	defer admin.Close()

	l.token = l.root
	err := errors.Join(
		admin.Write(ctx, "sys/mounts/bench", api.Fields{"type": "lease"}),
		admin.Write(ctx, "sys/mounts/locks", api.Fields{"type": "lock"}))
	if err != nil || !l.setting.production {
		return err
	}

	if l.setting.audit {
		if err := admin.Write(ctx, "sys/audit/file", api.Fields{"type": "file", "options": api.Fields{"file_path": "stdout"}}); err != nil {
			return err
		}
	}
	if err := admin.Write(ctx, "sys/policies/acl/bench", api.Fields{"policy": policy}); err != nil {
		return err
	}

	var made client.Secret
	token := api.Fields{"policies": []string{"bench"}, "ttl": "24h"}
	if err := admin.Call(ctx, http.MethodPost, "auth/token/create", token, &made); err != nil {
		return err
	}
	l.token = made.Auth.ClientToken
	return nil
}

// admin returns a new client with the root token.
func (l *leasehold) admin() *api.Client { return api.New(l.config(0, l.root)) }

func (l *leasehold) String() string { return l.name }
func (l *leasehold) Nodes() Nodes   { return l.nodes }
func (l *leasehold) URLs() []string { return l.urls }

func (l *leasehold) Leader(ctx context.Context) (int, error) {
	return api.AwaitLeader(ctx, l.config(0, l.root), l.urls)
}

// Tidy truncates the audit logs, so that they neither fill the disk nor are written out during another cluster's turn.
func (l *leasehold) Tidy() (err error) {
	for _, log := range l.auditLogs {
		err = errors.Join(err, log.Truncate(0))
	}
	return err
}
