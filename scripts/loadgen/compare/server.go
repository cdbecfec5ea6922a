package compare

import (
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
)

// Server is three running nodes of Leasehold or of OpenBao, for a comparison that needs nothing but Vault's API.
type Server struct {
	Binary  string
	Version string // the first line of what the binary's command "version" prints
	OpenBao bool

	Nodes Nodes
	URLs  []string // the address of each node's API
	Root  string   // the root token
}

// UseTLS gives the nodes TLS on all ports. It must be called before the comparison runs.
func (s *Setting) UseTLS() { s.production = true }

// Binary returns the binary of Leasehold that is measured.
func (s *Setting) Binary() string { return s.binary }

// StartServer starts a cluster of a binary of Leasehold or of OpenBao, and returns when all its nodes serve and vote.
func (s *Setting) StartServer(ctx context.Context, binary string) (*Server, error) {
	out, err := exec.CommandContext(ctx, binary, "version").Output()
	if err != nil {
		return nil, fmt.Errorf("run %s version: %w", binary, err)
	}
	version, _, _ := strings.Cut(string(out), "\n")
	server := &Server{Binary: binary, Version: version, OpenBao: strings.HasPrefix(version, "OpenBao")}

	if server.OpenBao {
		return server, s.startOpenBao(ctx, server)
	}
	if !strings.HasPrefix(version, "Leasehold") {
		return nil, fmt.Errorf("%s is neither Leasehold nor OpenBao: its version is %q", binary, version)
	}

	l, err := s.startLeasehold(ctx, binary, binary)
	if err != nil {
		return nil, err
	}
	server.Nodes, server.URLs, server.Root = l.nodes, l.urls, l.root
	return server, nil
}

// Leader waits until all nodes of a server serve, and returns the number of the one that leads.
func (s *Setting) Leader(ctx context.Context, server *Server) (int, error) {
	return api.AwaitLeader(ctx, api.Config{Token: server.Root, TLS: s.ClientTLS()}, server.URLs)
}
