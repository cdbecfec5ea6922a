package sim

import (
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// faults are all kinds of faults.
var faults = []fault{
	{"leader cut off", true, isolate(true, true, true)},
	{"node cut off", false, isolate(false, true, true)},
	{"leader not heard", true, isolate(true, true, false)},
	{"leader deaf", false, isolate(true, false, true)},
	{"bridge", false, bridge},
	{"slow network", false, badLinks(simnet.Quality{Delay: 30 * time.Millisecond, Jitter: 60 * time.Millisecond})},
	{"lossy network", false, badLinks(simnet.Quality{Loss: 0.3, Jitter: 5 * time.Millisecond})},
	{"connections reset", false, resets},
	{"leader killed", true, kill(true, false)},
	{"node killed", false, kill(false, false)},
	{"power cut", false, powerCut},
	{"power cut at the leader", true, kill(true, true)},
	{"disk emptied", false, emptyDisk},
	{"disk set back", false, setBackDisk},
	{"disk cloned", false, cloneDisk},
	{"disks swapped", false, swapDisks},
	{"disk of another cluster", false, foreignDisk("cluster_id")},
	{"disk of another recovery", false, foreignDisk("recovery_id")},
	{"disk stalls at the leader", false, onDisk(true, stall)},
	{"disk stalls", false, onDisk(false, stall)},
	{"sync fails", false, onDisk(false, func(d *disk) { d.failing = true })},
	{"sync fails at the leader", false, onDisk(true, func(d *disk) { d.failing = true })},
	{"disk full", false, onDisk(false, func(d *disk) { d.full = true })},
	{"leader paused", true, pauseNode},
	{"clock jumps", false, jump},
	{"clocks mended", false, correctClocks},
	{"start with clocks ahead", false, startAhead},
	{"leadership moved", true, transfer},
	{"target down", false, onTarget(fake.Fault{})},
	{"target loses answers", false, onTarget(fake.Fault{Stage: fake.After})},
	{"target does half", false, onTarget(fake.Fault{Stage: fake.Half})},
	{"target is called twice", false, onTarget(fake.Fault{Stage: fake.Twice})},
	{"target hangs", false, hang},
	{"target refuses for good", false, onTarget(fake.Fault{Action: fake.Destroy, Times: 3, Err: backend.Permanent(fake.ErrDown)})},
	{"snapshot", false, snapshotNow},
	{"leader applies slowly", false, slowLeader},
	{"one append fails", false, onDisk(false, func(d *disk) { d.failsAppend = true })},
	{"reads fail", false, onDisk(false, func(d *disk) { d.failsReads = true })},
	{"reads fail at the leader", false, onDisk(true, func(d *disk) { d.failsReads = true })},
	{"member joins", false, memberJoins},
	{"member leaves", false, memberLeaves(false)},
	{"leader leaves", true, memberLeaves(true)},
	{"member replaced", false, memberIsReplaced},
	scenario("bit flips in an entry", bitFlips(flipInEntry)),
	scenario("bit flips in a snapshot", bitFlips(flipInSnapshot)),
	scenario("bit flips in the vote", bitFlips(flipInVote)),
	scenario("append fails after a conflict", overwriteFails),
	scenario("node leads after it got a snapshot", leadsAfterSnapshot),
	scenario("all others replaced", awayWhileReplaced),
	scenario("node needed after it was set back", neededAfterSetBack),
	scenario("removal interrupted", removalInterrupted),
}
