package main

import (
	"context"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// devMount is the mount of the -dev server for a first lease.
const devMount = "demo/"

// loadDevEnv reads the variables with which compose files and CI services configure the dev servers of Vault and OpenBao.
func (l *loader) loadDevEnv(environ []string) {
	if !l.config.Dev {
		return
	}
	for _, prefix := range []string{"VAULT_", "BAO_"} {
		for _, pair := range environ {
			switch name, value, _ := strings.Cut(pair, "="); {
			case value == "":
			case name == prefix+strings.ToUpper(devListenAddress):
				l.set("listener.address", value, name)
			case name == prefix+strings.ToUpper(devRootTokenID):
				l.config.DevRootTokenID, l.origins[devRootTokenID] = value, origin{name: name}
			}
		}
	}
}

// enableDevMount waits until the single node is the leader and initialized, then enables the mount.
func (n *node) enableDevMount(ctx context.Context) error {
	for {
		_, err := n.core.Barrier.Keyring()
		if err == nil {
			_, err = n.core.Mounts.Enable(ctx, mounts.Request{Path: devMount, Type: all.DemoType, Description: "for a first look"})
		}
		if code := lease.CodeOf(err); err == nil || code != 0 && code != lease.Unavailable {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
}
