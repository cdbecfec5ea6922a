// Package features has the command "compare features", which times every feature in turns with OpenBao or with another build of Leasehold.
//
// A row of its table is a job, and a job is made of steps: requests, commands, and checks of their answers. To add a row, add a job to one
// of the files named jobs*.go:
//
//	{name: "tokens: revoke", calls: 100,
//		given: all(put("auth/token/create", `{}`), keep("child", "auth.client_token")),
//		do:    put("auth/token/revoke", `{"token": "$child"}`),
//		check: refused(403, get("auth/token/lookup-self").as("$child"))},
//
// Paths, bodies and arguments may name variables: those that keep has set, $id and $key, which are new for each call, and those that
// newSide sets.
package features

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
)

const details = `Starts three nodes of each binary with TLS, and gives them the same jobs in turns: through HTTP, package
client and the command line. Every answer is checked. A row with a failed call has no figure, and makes
the command fail when all others have run. The rows for databases and RabbitMQ need their servers, which
scripts/deps.sh installs. Nodes of Leasehold inherit the environment, so on a busy machine you can give
them longer timeouts.

  loadgen compare features -against=/usr/bin/bao
  loadgen compare features -against=old/leasehold -rows='^kv' -rounds=10
  loadgen compare features -against=/usr/bin/bao -seed=7 -skip='MariaDB|RabbitMQ'`

// Commands returns the one command.
func Commands() []command.Command {
	c := compare.Command("features", "CPU time of every feature, against OpenBao or another build of Leasehold", nil, define)
	c.Details = details
	return []command.Command{c}
}

func define(flags *flag.FlagSet, s *compare.Setting) command.Run {
	against := flags.String("against", "", "a binary of OpenBao, or another one of Leasehold (default: none)")
	rounds := command.Count(flags, "rounds", 4, "how often each is measured")
	rows := flags.String("rows", "", "a regular expression: run only the rows whose names match it")
	skip := flags.String("skip", "", "a regular expression: leave out the rows whose names match it")
	namesOnly := flags.Bool("list", false, "only print the names of the rows")
	scale := command.Factor(flags, "scale", "multiplies the sizes of values, lists, policies, trees and batches")
	calls := command.Factor(flags, "calls", "multiplies the number of calls in a turn")
	seed := flags.Uint64("seed", 0, "draws each size from a third to three times the usual one, and the shapes of keys and values; 0: none")
	s.UseTLS()

	return func(ctx context.Context) error {
		z := sizes{scale: *scale, seed: *seed}
		jobs, err := choose(allJobs(z, s), *rows, *skip)
		if err != nil {
			return err
		}
		for i := range jobs {
			jobs[i].scaleCalls(*calls)
			if *namesOnly {
				fmt.Println(jobs[i].name)
			}
		}
		if *namesOnly {
			return nil
		}

		sides, err := startSides(ctx, s, z, *against)
		if err != nil {
			return err
		}
		results, err := runAll(ctx, jobs, sides, *rounds)

		fmt.Printf("%s.\n\nMeans of alternating rounds, %d for each, with %s.\n", versionsOf(sides), *rounds, z)
		printTables(os.Stdout, results)
		return err
	}
}

// allJobs returns the jobs in the order in which they run. Those that only Leasehold does follow the snapshots, so that both clusters have
// had the same writes until then. The audit log comes last, since it stays on.
func allJobs(z sizes, s *compare.Setting) []job {
	kv, t := newKVData(z), newTargets(s)
	return slices.Concat(
		idleJobs(), kvJobs(kv), followerJobs(kv), tokenJobs(z), loginJobs(), policyJobs(z, kv), systemJobs(kv), targetJobs(z, t),
		commandJobs(kv), snapshotJobs(kv),
		leaseJobs(z), searchJobs(z), holderJobs(z), lockJobs(), ownTargetJobs(t), ownCommandJobs(z), clientJobs(z, kv),
		auditJobs(kv))
}

// choose returns the jobs whose names match the regular expression rows, and not skip. An empty one has no effect.
func choose(jobs []job, rows, skip string) ([]job, error) {
	wanted, rowsErr := regexp.Compile(rows)
	unwanted, skipErr := regexp.Compile(skip)
	if err := errors.Join(rowsErr, skipErr); err != nil {
		return nil, err
	}

	jobs = slices.DeleteFunc(jobs, func(j job) bool {
		return !wanted.MatchString(j.name) || (skip != "" && unwanted.MatchString(j.name))
	})
	if len(jobs) == 0 {
		return nil, errors.New("no row is left to run: -list prints their names")
	}
	return jobs, nil
}

// runAll runs the jobs, and goes on after one that fails. If it is interrupted, it returns the results so far.
func runAll(ctx context.Context, jobs []job, sides []*side, rounds int) (results []result, failures error) {
	for i, j := range jobs {
		began := time.Now()
		r := j.run(ctx, sides, rounds)
		if ctx.Err() != nil {
			return results, errors.Join(failures, ctx.Err())
		}

		results = append(results, r)
		command.Progress("%d of %d, %.1f s: %s", i+1, len(jobs), time.Since(began).Seconds(), r.cpuRow())
		if r.err != nil {
			command.Progress("%v", r.err)
			failures = errors.Join(failures, fmt.Errorf("%s: %w", j.name, r.err))
		}

		// Without a leader, each further job would only wait and fail.
		if errors.Is(r.err, errNoLeader) {
			break
		}
	}
	return results, failures
}
