package compare

import (
	"io"
	"net"
	"slices"
	"time"
)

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
