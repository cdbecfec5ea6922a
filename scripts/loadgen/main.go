// Loadgen is the load generator. It prints the figures that docs/internals/benchmarks.md records. "make loadgen" builds it, and without
// arguments it lists its commands. It needs Linux.
//
//	command    the command line
//	api        the one HTTP client, with the calls for leases
//	measure    loads, rounds, samples, and what processes have used
//	workload   the commands that measure a running cluster
//	compare    the commands that start several clusters, and give them the same work in turns
//	features   the comparison of every feature with OpenBao, or with another build
//
// Comparisons with etcd need the build in scripts/peers, which is this program with etcd linked in.
package main

import (
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
	"github.com/leasehold/leasehold/scripts/loadgen/features"
	"github.com/leasehold/leasehold/scripts/loadgen/workload"
)

func main() { command.Main(workload.Commands(), compare.Commands(nil), features.Commands()) }
