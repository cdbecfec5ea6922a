package cli

import (
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/operatorcmd"
)

// These names are for package main, until it uses the kit.
var (
	NoArgs = kit.NoArgs
	Usagef = kit.Usagef
	Group  = kit.Group
	Print  = kit.Print
)

// RootRequest is operatorcmd.RootRequest.
type RootRequest = operatorcmd.RootRequest
