// Package leasetable has the fields of the leases that a search finds, and their cells in a table for spreadsheets. Nodes and the command
// line share it, so that both write a lease alike.
package leasetable

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
)

// field is a field of a lease in the results of a search, and a column of their table.
type field struct {
	name string
	keep func(to, from *client.FoundLease) // copies the field from one lease to another
	cell func(*client.FoundLease) string   // returns the field as the text of a table's cell
}

// requesterField returns the field for a field of the lease's requester. of returns the address of that field.
func requesterField(name string, of func(*client.Requester) *string) field {
	return field{name, func(to, from *client.FoundLease) {
		if from.Requester == nil || *of(from.Requester) == "" {
			return
		}
		if to.Requester == nil {
			to.Requester = new(client.Requester)
		}
		*of(to.Requester) = *of(from.Requester)
	}, func(l *client.FoundLease) string {
		if l.Requester == nil {
			return ""
		}
		return *of(l.Requester)
	}}
}

// creatorField returns the field for a cell about the creator of an orphan. Outside of tables, it stands for the whole creator.
func creatorField(name string, cell func(*client.Creator) string) field {
	return field{name, func(to, from *client.FoundLease) {
		if from.Requester == nil || from.Requester.Creator == nil {
			return
		}
		if to.Requester == nil {
			to.Requester = new(client.Requester)
		}
		to.Requester.Creator = from.Requester.Creator
	}, func(l *client.FoundLease) string {
		if l.Requester == nil || l.Requester.Creator == nil {
			return ""
		}
		return cell(l.Requester.Creator)
	}}
}

// foundLease shortens the table below.
type foundLease = client.FoundLease

// usual are the fields that a search returns unless others are chosen, in the order of the columns.
var usual = []field{
	{"id", func(to, from *foundLease) { to.ID = from.ID }, func(l *foundLease) string { return l.ID }},
	{"mount", func(to, from *foundLease) { to.Mount = from.Mount }, func(l *foundLease) string { return l.Mount }},
	{"role", func(to, from *foundLease) { to.Role = from.Role }, func(l *foundLease) string { return l.Role }},
	{"status", func(to, from *foundLease) { to.Status = from.Status }, func(l *foundLease) string { return l.Status }},
	{"issue_time", func(to, from *foundLease) { to.IssueTime = from.IssueTime },
		func(l *foundLease) string { return timeCell(l.IssueTime) }},
	{"expire_time", func(to, from *foundLease) { to.ExpireTime = from.ExpireTime },
		func(l *foundLease) string { return timeCell(l.ExpireTime) }},
	{"ttl", func(to, from *foundLease) { to.TTL = from.TTL }, func(l *foundLease) string { return strconv.FormatInt(l.TTL, 10) }},
	{"renewable", func(to, from *foundLease) { to.Renewable = from.Renewable },
		func(l *foundLease) string { return strconv.FormatBool(l.Renewable) }},
	{"renewals", func(to, from *foundLease) { to.Renewals = from.Renewals },
		func(l *foundLease) string { return strconv.Itoa(l.Renewals) }},
	{"last_renewal", func(to, from *foundLease) { to.LastRenewal = from.LastRenewal },
		func(l *foundLease) string { return timeCell(l.LastRenewal) }},
	requesterField("accessor", func(r *client.Requester) *string { return &r.Accessor }),
	requesterField("display_name", func(r *client.Requester) *string { return &r.DisplayName }),
	requesterField("auth", func(r *client.Requester) *string { return &r.Auth }),
	requesterField("auth_role", func(r *client.Requester) *string { return &r.AuthRole }),
	requesterField("address", func(r *client.Requester) *string { return &r.Address }),
	{"labels", func(to, from *foundLease) { to.Labels = from.Labels }, func(l *foundLease) string { return labelsCell(l.Labels) }},
	{"cause", func(to, from *foundLease) { to.Cause = from.Cause }, func(l *foundLease) string { return l.Cause }},
	{"attempts", func(to, from *foundLease) { to.Attempts = from.Attempts },
		func(l *foundLease) string { return strconv.Itoa(l.Attempts) }},
	{"next_attempt", func(to, from *foundLease) { to.NextAttempt = from.NextAttempt },
		func(l *foundLease) string { return timeCell(l.NextAttempt) }},
	{"revoke_error", func(to, from *foundLease) { to.RevokeError = from.RevokeError }, func(l *foundLease) string { return l.RevokeError }},
}

// onRequest are the fields that a search returns only if they are chosen, so that the columns of earlier releases stay as they are.
var onRequest = []field{
	{"namespace", func(to, from *foundLease) { to.Namespace = from.Namespace }, func(l *foundLease) string { return l.Namespace }},
	{"engine", func(to, from *foundLease) { to.Engine = from.Engine }, func(l *foundLease) string { return l.Engine }},
	{"username", func(to, from *foundLease) { to.Username = from.Username }, func(l *foundLease) string { return l.Username }},
	{"end_time", func(to, from *foundLease) { to.EndTime = from.EndTime }, func(l *foundLease) string { return timeCell(l.EndTime) }},
}

// ofHolder are further fields that come on request. They are also in every result that has all usual fields or the whole requester, unless
// that is a table.
var ofHolder = []field{
	requesterField("auth_namespace", func(r *client.Requester) *string { return &r.AuthNamespace }),
	requesterField("holder", func(r *client.Requester) *string { return &r.Holder }),
	creatorField("creator", func(c *client.Creator) string { return c.DisplayName }),
	creatorField("creator_auth", func(c *client.Creator) string { return c.Auth + c.AuthRole }),
	creatorField("creator_auth_namespace", func(c *client.Creator) string { return c.AuthNamespace }),
}

// requesterFields are the fields that the name "requester" stands for.
var requesterFields = []string{"accessor", "display_name", "auth", "auth_role", "address"}

// timeCell returns a time in RFC 3339, "" for nil.
func timeCell(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Format(time.RFC3339)
}

// labelsCell returns labels sorted by key and separated by spaces. Each is "key:value", as searches take it.
func labelsCell(labels map[string]string) string {
	texts := make([]string, 0, len(labels))
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		texts = append(texts, key+":"+labels[key])
	}
	return strings.Join(texts, " ")
}
