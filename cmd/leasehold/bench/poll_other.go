//go:build !linux

package bench

import "context"

// poller is not available on this system, because it needs epoll. The rest of the CLI works without it.
type poller struct{ result sample }

func newPoller(target, int, work) (*poller, error) {
	return nil, errNeedsLinux
}

func (*poller) run(context.Context) error { return nil }
func (*poller) close()                    {}
