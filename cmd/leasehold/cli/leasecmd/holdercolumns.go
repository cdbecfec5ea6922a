package leasecmd

import (
	"slices"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// withHolders adds to a table the columns that tell its requesters apart, where they are needed. It has a row of titles, and then one for
// each requester, which may be nil.
func withHolders(rows [][]string, requesters []*client.Requester) [][]string {
	tokens := make([]string, len(requesters))
	homes := make([]string, len(requesters))
	for i, r := range requesters {
		tokens[i] = kit.TokenName(r)
		if login := kit.HolderLogin(r); kit.IsLogin(login.Auth) {
			homes[i] = login.AuthNamespace
		}
	}

	// People of several namespaces can be alike in all other columns.
	distinct := slices.Compact(slices.DeleteFunc(slices.Clone(homes), isEmpty))
	if len(distinct) > 1 {
		rows = withLastColumn(rows, "Logged in at", homes)
	}
	return withLastColumn(rows, "Token", tokens)
}

// withLastColumn adds a column to a table, unless all its cells are empty. It comes last, since scripts count columns.
func withLastColumn(rows [][]string, title string, cells []string) [][]string {
	if !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) {
		return rows
	}

	rows[0] = append(rows[0], title)
	for i, cell := range cells {
		rows[i+1] = append(rows[i+1], cell)
	}
	return rows
}

func isEmpty(cell string) bool { return cell == "" }

// holderCells returns the cells for the columns "Requester", "Login" and "Address". r may be nil.
func holderCells(r *client.Requester) []string {
	if r == nil {
		return []string{"", "", ""}
	}
	login := kit.HolderLogin(r)
	return []string{login.DisplayName, login.Auth + login.AuthRole, r.Address}
}

// requestersOf returns the requesters of leases.
func requestersOf(leases []client.FoundLease) []*client.Requester {
	requesters := make([]*client.Requester, len(leases))
	for i := range leases {
		requesters[i] = leases[i].Requester
	}
	return requesters
}
