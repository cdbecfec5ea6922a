package mysql

import (
	"strings"
	"testing"
)

// The test is internal because it needs forms of the status that one server does not give.
func TestTheUserOfATransaction(t *testing.T) {
	line := func(id, client string) string {
		return "MariaDB thread id " + id + ", OS thread handle 140, query id 9 " + client + "\n"
	}
	status := func(before string, lines ...string) string {
		return before + transactionsHeading + strings.Join(lines, "") + endOfStatus
	}
	own, other := line("7", "10.0.0.1 app Sending data"), line("7", "10.0.0.1 visitor")

	for name, c := range map[string]struct {
		status        string
		isUser, known bool
	}{
		"an address":                        {status("", own), true, true},
		"a host and its address":            {status("", line("7", "web ::1 app")), true, true},
		"the socket":                        {status("", line("7", "localhost app Updating")), true, true},
		"another user":                      {status("", other), false, true},
		"a user with a longer name":         {status("", line("7", "10.0.0.1 app2")), false, true},
		"a host with the user's name":       {status("", line("7", "app 10.0.0.1 visitor")), false, true},
		"a past deadlock does not count":    {status(other, own), true, true},
		"a statement imitates the line":     {status("", own, other), false, false},
		"a statement imitates the heading":  {status("", own, transactionsHeading, other), false, false},
		"the beginning of the list is lost": {status("... truncated...\n", other), false, false},
		"the end of the list is lost":       {transactionsHeading + other, false, false},
	} {
		scan := &transactionScan{clients: parseClients(c.status, []string{"7"})}
		if isUser, known := scan.attribute(process{id: 7}, "app"); isUser != c.isUser || known != c.known {
			t.Errorf("%s: got the user's: %v, known: %v; want %v, %v", name, isUser, known, c.isUser, c.known)
		}
	}

	if got := parseClients(status("", other), nil); len(got) > 0 {
		t.Errorf("got %v for a session without a transaction, want nothing", got)
	}
}
