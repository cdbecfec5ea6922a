package compare

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// openBaoConfig leaves OpenBao its defaults, with Raft as its storage. The static seal lets it start unattended, as Leasehold does, and its
// audit devices can be enabled through the API, as Leasehold's can.
const openBaoConfig = `
api_addr     = "https://${address}"
cluster_addr = "https://${cluster_address}"
log_level    = "error"

unsafe_allow_api_audit_creation = true

listener "tcp" {
  address         = "${address}"
  cluster_address = "${cluster_address}"
  tls_cert_file   = "${cert}"
  tls_key_file    = "${key}"
}

seal "static" {
  current_key_id = "one"
  current_key    = "file://${seal_key}"
}

storage "raft" {
  path    = "${home}"
  node_id = "${id}"
  retry_join {
    leader_api_addr     = "https://${first}"
    leader_ca_cert_file = "${ca}"
  }
}
`

// startOpenBao starts the nodes of a server, with TLS, and initializes them.
func (s *Setting) startOpenBao(ctx context.Context, server *Server) error {
	dir, err := os.MkdirTemp(s.dir, "openbao")
	if err != nil {
		return err
	}
	sealKey := filepath.Join(dir, "seal.key")
	if err := os.WriteFile(sealKey, []byte((rand.Text() + rand.Text())[:32]), 0o600); err != nil {
		return err
	}

	addresses := []string{s.Address(), s.Address(), s.Address()}
	for i, address := range addresses {
		id := fmt.Sprint("n", i)
		ca, cert, key := s.Certificate(i)
		values := map[string]string{
			"id": id, "home": filepath.Join(dir, id), "seal_key": sealKey, "ca": ca, "cert": cert, "key": key,
			"address": address, "cluster_address": s.Address(), "first": addresses[0],
		}

		config := os.Expand(openBaoConfig, func(name string) string { return values[name] })
		if err := s.startOpenBaoNode(server, values["home"], config); err != nil {
			return err
		}
		server.URLs = append(server.URLs, s.URL(address))
	}

	if err := s.initOpenBao(ctx, server); err != nil {
		// The log is about to be deleted. If it cannot be read, the error stands alone.
		log, _ := os.ReadFile(filepath.Join(dir, "n0.log"))
		return fmt.Errorf("start OpenBao: %w\n%s", err, log[max(len(log)-2000, 0):])
	}
	return nil
}

// startOpenBaoNode adds a node to a server. Its data is in the directory home, and its configuration and its log are beside that.
func (s *Setting) startOpenBaoNode(server *Server, home, config string) error {
	if err := os.Mkdir(home, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(home+".hcl", []byte(config), 0o600); err != nil {
		return err
	}
	output, err := os.Create(home + ".log")
	if err != nil {
		return err
	}
	defer output.Close()

	// The user's variables would override the configuration, and could name other servers.
	node := command.Process(server.Binary, "server", "-config="+home+".hcl")
	node.Env, node.Stdout, node.Stderr = []string{"HOME=" + home}, output, output
	if err := s.Start(node); err != nil {
		return err
	}
	server.Nodes = append(server.Nodes, node)
	return nil
}

// initOpenBao initializes the first node, and waits until the others have joined it.
func (s *Setting) initOpenBao(ctx context.Context, server *Server) error {
	first := api.New(api.Config{Address: server.URLs[0], TLS: s.ClientTLS()})
	defer first.Close()

	var made struct {
		RootToken string `json:"root_token"`
	}
	err := measure.Retry(ctx, 2*time.Minute, 200*time.Millisecond, func(ctx context.Context) error {
		return first.Call(ctx, http.MethodPut, "sys/init", api.Fields{"recovery_shares": 1, "recovery_threshold": 1}, &made)
	})
	if err != nil {
		return err
	}

	server.Root = made.RootToken
	_, err = s.Leader(ctx, server)
	return err
}
