package main

import (
	"crypto/x509"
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
