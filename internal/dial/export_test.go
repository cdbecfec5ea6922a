package dial

import "net"

// SystemWith is System with another resolver.
func SystemWith(resolver *net.Resolver) Dialer { return system{resolver} }
