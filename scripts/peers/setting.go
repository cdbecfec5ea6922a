package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// setting is how both systems are run.
type setting struct {
	binary     string        // the binary of Leasehold to measure
	procs      int           // GOMAXPROCS of each node
	production bool          // TLS on the ports for clients and for Raft; for Leasehold also an ordinary token
	delay      time.Duration // added to a round trip between two nodes
	audit      bool          // Leasehold writes an audit log; only with production

	dir      string         // the temporary directory for the nodes' data and certificates
	roots    *x509.CertPool // the CA of the nodes' certificates; nil without TLS
	port     int            // the last port that was handed out
	cleanups []func()       // what close runs, in reverse order
}

// open makes the temporary directory below parent. With production, it also creates a certificate for each node there, which both systems
// use.
func (s *setting) open(parent string) (err error) {
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	if s.dir, err = os.MkdirTemp(parent, "peers"); err != nil {
		return err
	}
	s.cleanups = append(s.cleanups, func() { os.RemoveAll(s.dir) })

	// The ports are below those that the system gives to outgoing connections.
	s.port = 10000 + rand.IntN(20000)

	if !s.production {
		return nil
	}

	binary, err := filepath.Abs(s.binary)
	if err != nil {
		return err
	}
	for _, args := range []string{"tls ca create", "tls cert create -node=n0", "tls cert create -node=n1", "tls cert create -node=n2"} {
		cmd := exec.Command(binary, strings.Fields(args)...)
		cmd.Dir = s.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("create certificates: %w: %s", err, out)
		}
	}

	ca, err := os.ReadFile(filepath.Join(s.dir, "ca.pem"))
	s.roots = x509.NewCertPool()
	s.roots.AppendCertsFromPEM(ca)
	return err
}

func (s *setting) close() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
}

// certificate returns the paths of a node's TLS files; without TLS they are "".
func (s *setting) certificate(node int) (ca, cert, key string) {
	if !s.production {
		return "", "", ""
	}
	base := filepath.Join(s.dir, fmt.Sprint("n", node))
	return filepath.Join(s.dir, "ca.pem"), base + ".pem", base + "-key.pem"
}

// clientTLS returns the TLS configuration of the clients; nil without TLS.
func (s *setting) clientTLS() *tls.Config {
	if !s.production {
		return nil
	}
	return &tls.Config{RootCAs: s.roots}
}

func (s *setting) url(address string) string {
	if s.production {
		return "https://" + address
	}
	return "http://" + address
}

// address returns a free address on loopback.
func (s *setting) address() string {
	// If no port is free, the last one is returned all the same, and the node that gets it reports the error.
	for range 1000 {
		s.port++
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", s.port)); err == nil {
			l.Close()
			break
		}
	}
	return fmt.Sprint("127.0.0.1:", s.port)
}

// peerAddress returns the address at which a node listens for other nodes, and the one at which they reach it.
func (s *setting) peerAddress() (listens, reached string, err error) {
	listens = s.address()
	if s.delay == 0 {
		return listens, listens, nil
	}

	// To add the delay, the other nodes reach this one through a relay, which holds the data for half of it in each direction.
	l, err := net.Listen("tcp", s.address())
	if err != nil {
		return "", "", err
	}
	s.cleanups = append(s.cleanups, func() { l.Close() })
	go relay(l, listens, s.delay/2)
	return listens, l.Addr().String(), nil
}

// relay forwards each connection that arrives at l to target, with a delay in each direction. It returns when l is closed.
func relay(l net.Listener, target string, delay time.Duration) {
	for {
		from, err := l.Accept()
		if err != nil {
			return
		}

		to, err := net.Dial("tcp", target)
		if err != nil {
			from.Close()
			continue
		}
		go copyLate(to, from, delay)
		go copyLate(from, to, delay)
	}
}

// copyLate copies from one connection to another, and delays each read by delay. It goes on reading while earlier data waits, so the delay
// hardly limits the rate.
func copyLate(to io.WriteCloser, from io.Reader, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}

	packets := make(chan packet, 1024)
	go func() {
		defer close(packets)
		for buf := make([]byte, 64<<10); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			packets <- packet{slices.Clone(buf[:n]), time.Now().Add(delay)}
		}
	}()

	defer to.Close()
	for p := range packets {
		time.Sleep(time.Until(p.due))

		// The error is ignored, because the copy in the other direction notices a broken connection.
		_, _ = to.Write(p.data)
	}
}

// processes are the nodes of a cluster.
type processes []*exec.Cmd

// start starts a node in a session of its own, as scripts/cluster.sh does.
func (s *setting) start(node *exec.Cmd) error {
	node.SysProcAttr.Setsid = true
	node.Env = append(node.Environ(), fmt.Sprint("GOMAXPROCS=", s.procs))
	if err := node.Start(); err != nil {
		return err
	}

	s.cleanups = append(s.cleanups, processes{node}.kill)
	return nil
}

// kill kills the nodes, and waits until they are gone.
func (p processes) kill() {
	for _, node := range p {
		// A node may have been killed before, so the errors are ignored.
		_ = node.Process.Kill()
		_ = node.Wait()
	}
}

// cpuTime returns the CPU time that the nodes have used so far, in total.
func (p processes) cpuTime() (sum time.Duration, err error) {
	for _, node := range p {
		var used unix.Timespec

		// This is the ID of the process's CPU clock in Linux, as clock_getcpuclockid(3) computes it.
		clock := int32(^node.Process.Pid<<3 | 2)
		if err := unix.ClockGettime(clock, &used); err != nil {
			return 0, fmt.Errorf("read the CPU time of process %d: %w", node.Process.Pid, err)
		}
		sum += time.Duration(used.Nano())
	}
	return sum, nil
}
