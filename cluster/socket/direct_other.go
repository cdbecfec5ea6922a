//go:build !linux

package socket

import "net"

// Direct returns c. Only Linux has a stable interface for direct system calls.
func Direct(c net.Conn) net.Conn { return c }
