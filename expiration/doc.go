// Package expiration does the leader's timed work: it ends leases that are due, sweeps revocation jobs and has credentials
// destroyed at their targets. It runs on the leader only.
//
// It has two parts. Plan is pure: from the state, the time and the work under way it decides what to do next and when to look
// again. Scheduler is the loop around it: it proposes the commands of the plan, gives claimed leases to a limited number of
// workers, and proposes their results.
//
// What it promises:
//
//   - It keeps no lasting state of its own. What is due, how often an attempt failed and when the next one is due are replicated.
//     A new leader continues from there and rebuilds nothing.
//   - No credential is destroyed before the log allows it: a lease is claimed first. The claim's number, which grows, goes to the
//     target as a fencing index (S13, S14). Every result contains the number of its claim, so a late result from an older
//     leader changes nothing.
//   - A mount whose target fails or hangs delays only its own leases (L7). It has its own slots, each call has a deadline,
//     and mounts take turns. A mount may have a rate, which holds in every second. A call that gets no response soon no longer
//     occupies a worker; the number of such calls is limited too.
//   - Tenants share all of this by the rules of package fair, so that none gains by having more namespaces, mounts or jobs. Calls and
//     batches cannot be taken back, so each is a fair.Limit with a reserve. For workers, sweeps and commands, tenants take turns.
//   - The connections of a mount take turns for its slots and its rate, and each has its own queue, circuit breaker and batches
//     (lease.Endpoint).
//   - While a target is down, most of its leases only have to wait (L5). After five failures in a row the circuit breaker of its endpoint
//     opens. The target is then probed with one call at a time, until it responds to a call that began after that. The pauses between
//     probes grow up to the mount's revoke_backoff_max, five minutes by default, unless the target requests a longer one. After the
//     outage, the leases that wait for a retry become due without waiting for their pauses, irrevocable leases too.
//   - Only failures of the target open a breaker: not permanent errors, not errors before the call, and not failures of leases that are
//     irrevocable already. The state records whether a breaker is open (lease.Mount.Outages), so that the next leader begins with a probe.
//   - A lease that only has to wait at a target that works (backend.Waiting) opens no breaker. Such waits do not make it
//     irrevocable either.
//   - The same holds for a lease whose target throttles (backend.Throttled), which also closes no breaker. Each such response pauses the
//     endpoint, for ten seconds at most, and it gets fewer calls at a time until they succeed again. Leases that are revoked by force do
//     not wait for that.
//   - At an endpoint, credentials that were handed out go before the clean-ups of unfinished issuances, and first attempts before
//     retries. Among first attempts, those of a role that was just throttled go last. The less urgent leases still get turns (see Streaks).
//   - When many leases wait at a backend.Disabler, their credentials are disabled in batches first. A batch has its own claim and
//     takes the mount's next free slot. Whatever its result, the leases stay due, and neither they nor the breaker count it.
//   - At a backend.BatchDestroyer without a rate, further batches then destroy what they can, one at a time. They begin only where
//     lock-outs can go on beside them. Each lease still gets its attempt, and only that ends it.
//   - A lease whose credential cannot be ended (lease.Warning.StillValid) fails no attempt. It gets one more when it expires.
//   - No lease of a frozen mount is claimed until the mount is thawed or the freeze ends.
//   - While the state is held after a restore, no lease is expired, swept or claimed (S23).
//   - Clients have priority (L12): at most one Expire command is under way, and the size of all commands is limited.
//   - When its context ends, nothing more is proposed, calls are cancelled, and Run returns once every worker has returned (S24).
//
// If it is unknown whether a proposal was applied, the loop does not guess: it pauses and looks at the state.
//
// # Files
//
// The plan:
//
//	plan.go           Plan, and the claims that get the free workers
//	tenants.go        the order of tenants, and of the mounts of each
//	planexpire.go     which leases an Expire command ends
//	sweeps.go         which jobs make a step, and how the loop finds those of each tenant
//	planattempts.go   which leases of a mount get an attempt, and which is the probe
//	order.go          the order of first attempts, retries and clean-ups at an endpoint
//	planlockout.go    which leases are disabled in a batch; plandestroy.go: which are then destroyed in one
//	plantarget.go     reports of outages, and retries after them
//
// The loop, in the order in which a lease passes through it:
//
//	scheduler.go      Config and Run
//	run.go            one turn of the loop; proposals, expiries and sweeps
//	lockout.go        batches; batchcall.go makes their calls to the target
//	workers.go        claims, and the start and end of their workers
//	attempt.go        a worker's call to the target; force.go repeats it for a lease that is revoked by force
//	attemptresult.go  commits and reports the result of that call
//	events.go         the audit log; metrics.go has the metrics
//
// What the loop remembers and the plan obeys:
//
//	slots.go          how the endpoints of a mount share its revoke_concurrency
//	rate.go           how much of a mount's revoke_rate is used
//	target.go         the circuit breaker of one endpoint; targets.go keeps all of them up to date
//	throttle.go       the pace at an endpoint whose target throttles; throttleproblem.go reports it if that lasts
package expiration
