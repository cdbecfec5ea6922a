package compare

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// idleBytes is how much a connection may send and still count as unused: a few pings and window updates of HTTP/2. The calls of even the
// shortest round send more.
const idleBytes = 200

// wantConnections runs calls, and fails unless they have used exactly want connections to the nodes at urls. It asks the kernel, because
// the clients' libraries open connections as they see fit.
func wantConnections(want int, urls []string, calls func() error) error {
	before, err := bytesSent(urls)
	if err != nil {
		return err
	}
	if err := calls(); err != nil {
		return err
	}
	after, err := bytesSent(urls)
	if err != nil {
		return err
	}

	used := 0
	for socket, sent := range after {
		if sent-before[socket] > idleBytes {
			used++
		}
	}
	if used != want {
		return fmt.Errorf("the clients used %d connections instead of %d", used, want)
	}
	return nil
}

// bytesSent returns how much each open connection of this process has sent to one of urls, by the cookie of its socket.
func bytesSent(urls []string) (map[uint64]uint64, error) {
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return nil, err
	}

	sent := map[uint64]uint64{}
	for _, file := range files {
		fd, _ := strconv.Atoi(file.Name())
		if !connectedTo(fd, urls) {
			continue
		}

		// Unlike a file descriptor, a cookie is not used again. A socket that was closed meanwhile gives errors, and is skipped.
		cookie, cookieErr := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
		info, infoErr := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if cookieErr == nil && infoErr == nil {
			sent[cookie] = info.Bytes_acked
		}
	}
	return sent, nil
}

// connectedTo reports whether a file descriptor is a socket that is connected to the port of one of urls.
func connectedTo(fd int, urls []string) bool {
	// The address is nil if the file is no connected socket.
	address, _ := unix.Getpeername(fd)
	peer, ok := address.(*unix.SockaddrInet4)
	return ok && slices.ContainsFunc(urls, func(url string) bool { return strings.HasSuffix(url, fmt.Sprint(":", peer.Port)) })
}
