package static

import (
	"cmp"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// These tests are internal because real servers cannot be made to give each combination of responses.

const planNow = lease.Time(100 * time.Hour)

// roleWith lists how a role differs from one whose only account, a, was rotated an hour ago.
type roleWith []func(*staticRole)

func (changes roleWith) build() *staticRole {
	r := &staticRole{Usernames: []string{"a"}, Current: dialect.Credential{Username: "a", Password: "p"}, Rotated: planNow.Add(-time.Hour)}
	for _, change := range changes {
		change(r)
	}
	return r
}

func aPair(r *staticRole)      { r.Usernames, r.Overlap = []string{"a", "b"}, time.Minute }
func aPause(r *staticRole)     { r.Schedule.Paused = true }
func aDueDate(r *staticRole)   { r.Schedule.Next = planNow }
func aDueCheck(r *staticRole)  { r.CheckAt = planNow }
func aRestore(r *staticRole)   { r.Lineage = "earlier" }
func aMove(r *staticRole)      { r.Moved = true }
func aTakeover(r *staticRole)  { r.TakenOver = true }
func noPassword(r *staticRole) { r.Current.Password = unknownPassword }
func noRotation(r *staticRole) { r.Rotated = never }
func aRetry(r *staticRole)     { r.Pending = secondPassword }
func itBeside(r *staticRole)   { r.Pending.KeepsCurrent = true }
func aLeak(r *staticRole)      { r.Pending.SkipOverlap = true }

func aPending(r *staticRole) {
	r.Pending = &pending{Credential: dialect.Credential{Username: r.idleUsername()}, KeepsCurrent: r.twoAccounts(), Lineage: r.Lineage}
}

func overlapLeft(d time.Duration) func(*staticRole) {
	return func(r *staticRole) {
		r.Former = &former{Credential: dialect.Credential{Username: r.idleUsername()}, Until: planNow.Add(d)}
	}
}

func TestThePhaseOfAStaticRole(t *testing.T) {
	for name, tc := range map[string]struct {
		role roleWith
		want phase
	}{
		"nothing is due":                     {nil, idle},
		"its date has come":                  {roleWith{aDueDate, aDueCheck}, rotating},
		"it has no password to show":         {roleWith{noRotation}, rotating},
		"a restore comes first":              {roleWith{aRestore, aPending, aPause}, restored},
		"a rotation waits for an overlap":    {roleWith{aDueDate, overlapLeft(1)}, idle},
		"and for the server to end it":       {roleWith{aDueDate, overlapLeft(0)}, overlapOver},
		"a check does not":                   {roleWith{aDueCheck, overlapLeft(1)}, checkDue},
		"a pause stops rotations and checks": {roleWith{aPause, aDueDate, aDueCheck, aPair, aPending}, idle},
		"but not the end of an overlap":      {roleWith{aPause, overlapLeft(0)}, overlapOver},
		"nor a change of the only password":  {roleWith{aPause, aPending}, rotating},
		"nor the end of a leaked one":        {roleWith{aPause, aPending, itBeside, aLeak}, rotating},
		"but an addition to it":              {roleWith{aPause, aPending, itBeside}, idle},
		"and a change of the idle account":   {roleWith{aPause, aPair, aPending, aLeak}, idle},
	} {
		if got := tc.role.build().phase(planNow, ""); got != tc.want {
			t.Errorf("%s: got phase %d, want %d", name, got, tc.want)
		}
	}
}

var (
	callOK      = result{tried: true, ok: true}
	callSkipped = result{tried: true}
	callLost    = result{tried: true, err: &lease.Error{Message: "no response"}}
	callDenied  = result{tried: true, err: &lease.Error{Message: "no privilege"}, final: true}
	callRefused = result{tried: true, err: &lease.Error{Message: "wrong password"}, final: true, refused: true}

	adding = &strategy{addsPasswords: true}

	onlyPassword    = &pending{Credential: dialect.Credential{Username: "a", Password: "new"}}
	afterLeak       = &pending{Credential: onlyPassword.Credential, SkipOverlap: true}
	secondPassword  = &pending{Credential: onlyPassword.Credential, KeepsCurrent: true}
	confirmedSecond = &pending{Credential: onlyPassword.Credential, KeepsCurrent: true, Confirmed: true}
	forOtherAccount = &pending{Credential: dialect.Credential{Username: "b", Password: "new"}, KeepsCurrent: true}
)

// planCase has the responses that a server would give, and the last step. plan must ask for exactly those responses.
type planCase struct {
	name     string
	role     roleWith
	seen     observation
	want     action
	username string
}

var planCases = map[phase][]planCase{
	rotating: {
		{"it begins with the idle account", roleWith{aPair}, observation{}, rotate, "b"},
		{"all goes well", roleWith{aPending}, observation{change: callOK, pending: callOK}, promotePending, ""},
		{"the response is lost", roleWith{aPending}, observation{change: callLost}, stop, ""},
		{"the change is denied", roleWith{aPending}, observation{change: callDenied}, dropPending, ""},
		{"only its repetition is", roleWith{aPending},
			observation{change: callDenied, repeated: true, pending: callOK}, promotePending, ""},
		{"neither password works then", roleWith{aPending},
			observation{change: callDenied, repeated: true, pending: callRefused, current: callRefused}, stop, ""},
		{"but the hashes have changed", roleWith{aPending},
			observation{change: callDenied, effect: dialect.PasswordChanged, pending: callRefused, current: callRefused},
			promoteUnchecked, ""},
		{"only another host has changed", roleWith{aPending},
			observation{change: callDenied, effect: dialect.PartlyChanged, pending: callRefused, current: callOK, reset: callDenied},
			dropPending, ""},
		{"the idle account cannot log in", roleWith{aPair, aPending}, observation{change: callOK, pending: callRefused}, dropPending, ""},
		{"a second password cannot", roleWith{aPending, itBeside}, observation{change: callOK, pending: callRefused}, confirmPending, ""},
		{"no password can", roleWith{aPending},
			observation{change: callOK, pending: callRefused, current: callRefused}, promoteUnchecked, ""},
		{"a pooler keeps the old one", roleWith{aPending},
			observation{change: callOK, pending: callRefused, current: callOK, reset: callOK}, dropPending, ""},
		{"the server fails after the change", roleWith{aPending}, observation{change: callOK, pending: callLost}, promotePending, ""},
		{"an overlap needs a login", roleWith{aPair, aPending}, observation{change: callOK, pending: callLost}, stop, ""},
	},
	requested: {
		{"it takes the idle account", roleWith{aPair}, observation{}, rotate, "b"},
		{"an overlap ends first", roleWith{aPair, overlapLeft(1)}, observation{skipOverlap: true}, cutOverlap, ""},
		{"that fails", roleWith{overlapLeft(0)}, observation{preparation: cutOverlap, cutErr: callLost.err}, stop, ""},
		{"a leak does not wait for it", roleWith{overlapLeft(0)},
			observation{preparation: cutOverlap, cutErr: callLost.err, skipOverlap: true}, rotate, "a"},
		{"a restored role has no overlap", roleWith{aRestore}, observation{}, rotate, "a"},
		{"it may have lost one", roleWith{aRestore, aPair}, observation{}, checkRestored, ""},
		{"which then begins", roleWith{aPair, overlapLeft(1)}, observation{preparation: checkRestored}, stop, ""},
		{"a leak waits for neither that nor a login", roleWith{aRestore, aPair},
			observation{skipOverlap: true, current: callLost}, rotate, "b"},
		{"a leaked password still works", roleWith{aRestore, aPair, overlapLeft(-time.Hour)},
			observation{former: callOK, current: callOK}, rotate, "b"},
		{"it does not", roleWith{aRestore, aPair, overlapLeft(-time.Hour)}, observation{former: callRefused}, checkRestored, ""},
		{"clients use the other account", roleWith{aRestore, aPair, aPause}, observation{current: callRefused}, rotate, "a"},
		{"nobody knows which", roleWith{aRestore, aPair, aPause}, observation{current: callLost}, stop, ""},
		{"the first overlap may be running", roleWith{aRestore, aPair, noPassword, aDueDate}, observation{}, checkRestored, ""},
		{"it is over", roleWith{aRestore, aPair, noPassword, aPending}, observation{current: callSkipped}, rotate, "a"},
	},
	sending: {
		{"there is no overlap", nil, observation{next: onlyPassword}, replacePassword, ""},
		{"another account has it", roleWith{aPair}, observation{next: forOtherAccount}, replacePassword, ""},
		{"the statements retain", nil, observation{next: onlyPassword, statementsRetain: true}, addPassword, ""},
		{"but not after a leak", nil, observation{next: afterLeak, statementsRetain: true}, replacePassword, ""},
		{"nothing can be pushed out", nil, observation{next: secondPassword, server: adding}, addPassword, ""},
		{"the current password works", roleWith{aRetry}, observation{next: secondPassword, current: callOK}, addPassword, ""},
		{"it is refused", nil, observation{next: secondPassword, current: callRefused}, addPassword, ""},
		{"an earlier attempt has arrived", roleWith{noPassword, aRetry},
			observation{next: secondPassword, pending: callOK}, promotePending, ""},
		{"it has not", roleWith{noPassword, aRetry}, observation{next: secondPassword, pending: callRefused}, addPassword, ""},
		{"it may have", roleWith{noPassword, aRetry}, observation{next: secondPassword, pending: callLost}, stop, ""},
		{"the server said so", roleWith{noPassword, aRetry}, observation{next: confirmedSecond, pending: callRefused}, stop, ""},
	},
	overlapOver: {
		{"of two accounts", roleWith{aPair, overlapLeft(0)}, observation{}, closeAccount, ""},
		{"of one account", roleWith{overlapLeft(0)}, observation{}, discardPassword, ""},
	},
	checkDue: {
		{"the password works", nil, observation{current: callOK}, confirmCurrent, ""},
		{"nodes have their own check", nil, observation{server: &strategy{polled: true}}, confirmCurrent, ""},
		{"the server is down", nil, observation{current: callLost}, stop, ""},
		{"the only account stays refused", nil, observation{askedIfChanged: true, current: callRefused, reset: callOK}, stop, ""},
		{"the server has changed", nil, observation{askedIfChanged: true, serverChanged: true, current: callRefused}, reportRefusal, ""},
		{"one of two does", roleWith{aPair}, observation{askedIfChanged: true, current: callRefused, reset: callOK}, replaceRefused, "b"},
		{"the password may not be reused", nil,
			observation{askedIfChanged: true, current: callRefused, reset: callDenied}, replaceRefused, "a"},
		{"another server never gets it", roleWith{aMove}, observation{current: callRefused}, replaceRefused, "a"},
	},
	restored: {
		{"the password works", nil, observation{current: callOK}, confirmCurrent, ""},
		{"a later one may work too", roleWith{aPair}, observation{current: callOK}, beginOverlap, ""},
		{"it was only taken over", roleWith{aPair, aTakeover}, observation{current: callOK}, confirmCurrent, ""},
		{"a leaked one works", roleWith{aPair, overlapLeft(-time.Hour)}, observation{current: callOK, former: callOK}, confirmCurrent, ""},
		{"the server is down", nil, observation{current: callLost}, stop, ""},
		{"the password is refused", roleWith{aPair}, observation{current: callRefused}, replaceRefused, "a"},
		{"it is in a pause", roleWith{aPause}, observation{current: callRefused}, stop, ""},
		{"a rotation had begun", roleWith{aRestore, aPending}, observation{current: callOK}, rotate, "a"},
		{"either account may be in use", roleWith{aPair, noPassword, aDueDate}, observation{current: callSkipped}, stop, ""},
		{"nodes keep both", roleWith{aPair, noPassword, aDueDate}, observation{current: callSkipped, server: adding}, replaceRefused, "a"},
	},
}

func TestThePlanOfAStaticRole(t *testing.T) {
	for p, cases := range planCases {
		for _, tc := range cases {
			tc.seen.now, tc.seen.requestedAt = planNow, planNow
			tc.seen.server = cmp.Or(tc.seen.server, &strategy{})
			got, asked := lastStep(tc.role.build(), p, tc.seen)

			fails := tc.want == stop || tc.want == dropPending || tc.want == confirmPending
			if got.do != tc.want {
				t.Errorf("phase %d, %s: got %+v, want action %d", p, tc.name, got, tc.want)
			}
			if got.username != tc.username {
				t.Errorf("phase %d, %s: username = %q, want %q", p, tc.name, got.username, tc.username)
			}
			if (got.err != nil) != fails {
				t.Errorf("phase %d, %s: error = %v, want one: %v", p, tc.name, got.err, fails)
			}
			if want := got.do == addPassword && asked.current.ok; (got.keep == "p") != want {
				t.Errorf("phase %d, %s: it keeps %q, want the current password: %v", p, tc.name, got.keep, want)
			}
			if asked != tc.seen {
				t.Errorf("phase %d, %s: it has observed %+v, want %+v", p, tc.name, asked, tc.seen)
			}
		}
	}
}

func TestAPendingPasswordIsKeptIfItCanBe(t *testing.T) {
	for name, tc := range map[string]struct {
		role                roleWith
		fits, leak, wantNew bool
	}{
		"it fits":               {role: roleWith{aPending}, fits: true},
		"it does not":           {role: roleWith{aPending}, wantNew: true},
		"it may have leaked":    {role: roleWith{aPending}, fits: true, leak: true, wantNew: true},
		"it is from a snapshot": {role: roleWith{aRestore, aPending}, fits: true, wantNew: true},
	} {
		next, isNew := tc.role.build().planPending(observation{server: adding, skipOverlap: tc.leak}, "a", tc.fits)
		if isNew != tc.wantNew {
			t.Errorf("%s: %+v is new: %v, want %v", name, next, isNew, tc.wantNew)
		}
		if next.SkipOverlap != tc.leak {
			t.Errorf("%s: SkipOverlap = %v, want %v", name, next.SkipOverlap, tc.leak)
		}
	}
}

// lastStep gives plan the results that it asks for. If server lacks one, the step is the one that asks for it.
func lastStep(r *staticRole, p phase, server observation) (step, observation) {
	o := server
	o.current, o.pending, o.former, o.reset = result{}, result{}, result{}, result{}
	o.askedIfChanged, o.serverChanged = false, false

	for {
		next, before := r.plan(p, o), o
		switch next.do {
		case tryCurrent:
			o.current = server.current
		case tryPending:
			o.pending = server.pending
		case tryFormer:
			o.former = server.former
		case askIfServerChanged:
			o.askedIfChanged, o.serverChanged = server.askedIfChanged, server.serverChanged
		case resetCurrent, repairCurrent:
			o.reset = server.reset
		}
		if o == before {
			return next, o
		}
	}
}
