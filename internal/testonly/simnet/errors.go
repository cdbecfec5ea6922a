package simnet

import (
	"net"
	"net/netip"
	"os"
	"syscall"
)

// These are the errors that package net reports for a real socket.
var (
	errRefused    = os.NewSyscallError("connect", syscall.ECONNREFUSED)
	errReset      = os.NewSyscallError("read", syscall.ECONNRESET)
	errBrokenPipe = os.NewSyscallError("write", syscall.EPIPE)
)

// opError wraps an error as package net does. addr is the zero value if the address is unknown.
func opError(op string, addr netip.AddrPort, err error) *net.OpError {
	e := &net.OpError{Op: op, Net: "tcp", Err: err}
	if addr.IsValid() {
		e.Addr = net.TCPAddrFromAddrPort(addr)
	}
	return e
}
