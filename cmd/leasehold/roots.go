package main

import (
	"crypto/x509"
	"slices"
	"sync"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// loadBuiltInRoots provides the certificates of public CAs, which Go uses only where the system has none. The image has no files but the
// program, and AWS, GitHub, GitLab and Google have certificates of such CAs.
//
// Importing package fallback would do the same for every command, and take a quarter of a short one's CPU time.
var loadBuiltInRoots = sync.OnceFunc(func() {
	pool := x509.NewCertPool()
	for root := range bundle.Roots() {
		// The bundle is a part of the program, and a test parses all of it.
		if cert, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(cert, root.Constraint)
		}
	}
	x509.SetFallbackRoots(pool)
})

// clusterCommands connect to nothing but the cluster. They need public CAs only if no other is given, and then ask for them.
var clusterCommands = []string{
	"audit", "auth", "delete", "kv", "lease", "list", "login", "namespace", "policy", "read", "secrets", "status", "token", "unwrap",
	"version", "write",
}

// mayCallOthers reports whether a command line may connect to something other than the cluster.
func mayCallOthers(args []string) bool {
	return len(args) == 0 || !slices.Contains(clusterCommands, args[0])
}
