package mysql

import (
	"context"
	"database/sql"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/lazy"
)

// In MariaDB, InnoDB's status has a line for each session with a transaction, which a running query of a table has too. Unlike the process
// list, that line names the user who logged in, also inside a stored program. Reading it takes only the privilege PROCESS.

// transactionScan is what InnoDB's status said about the sessions at one moment.
type transactionScan struct {
	at time.Time
	// clients has for each session the words that follow its host: the user who logged in, and then the session's state.
	clients map[uint64]string
}

// transactionScanReuse is how long a scan is used. The status holds up other transactions for a moment, and the server refreshes
// INNODB_TRX only if nobody has read it for 0.1 seconds.
const transactionScanReuse = 250 * time.Millisecond

// attribute reports whether a process is that of the user name, as far as the scan tells.
func (s *transactionScan) attribute(p process, name string) (isUser, known bool) {
	client, found := s.clients[p.id]
	if !found {
		return false, false
	}
	return strings.HasPrefix(client+" ", name+" "), true
}

// scanTransactions returns a recent scan. It has no sessions if the server refuses the queries.
func (in *instance) scanTransactions(ctx context.Context, c *sql.Conn) (*transactionScan, error) {
	// MySQL leaves out the transactions that only read, so an imitated line could not be told from a real one (see parseClients).
	if !stateOf(c).mariadb {
		return &transactionScan{}, nil
	}
	if last := in.transactions.Load(); last != nil && time.Since(last.at) < transactionScanReuse {
		return last, nil
	}

	open, err := queryColumn(ctx, c, "SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX")
	var status [][]string
	if len(open) > 0 && err == nil {
		status, err = queryTable(ctx, c, "SHOW ENGINE INNODB STATUS", 3)
	}
	if connectionFailed(err) {
		return nil, err
	}

	scan := &transactionScan{at: time.Now()}
	if len(status) > 0 {
		scan.clients = parseClients(status[0][2], open)
	}
	in.transactions.Store(scan)
	return scan, nil
}

const (
	transactionsHeading = "\nLIST OF TRANSACTIONS FOR EACH SESSION:\n"
	endOfStatus         = "END OF INNODB MONITOR OUTPUT\n============================\n"
)

// clientLine matches the line about a transaction's session. Its groups are the session's ID, and all that follows the first host.
var clientLine = lazy.Regexp(`(?m)^MariaDB thread id (\d+), OS thread handle \d+, query id \d+ \S+ (.+)$`)

// parseClients returns transactionScan.clients for a status. open has the IDs of the sessions that have a transaction.
//
// The status also quotes statements, in which any user can imitate such a line. So a line counts only if the real one must be there too,
// and there is no second: its session has a transaction, and the list is complete. The server removes the heading from one that is not.
func parseClients(status string, open []string) map[uint64]string {
	parts := strings.Split(status, transactionsHeading)
	if len(parts) != 2 || strings.Contains(status, "... truncated...") || !strings.HasSuffix(status, endOfStatus) {
		return nil
	}

	lines := map[string][]string{}
	for _, match := range clientLine().FindAllStringSubmatch(parts[1], -1) {
		lines[match[1]] = append(lines[match[1]], match[2])
	}

	clients := map[uint64]string{}
	for text, found := range lines {
		id, err := strconv.ParseUint(text, 10, 64)
		if err == nil && len(found) == 1 && slices.Contains(open, text) {
			clients[id] = withoutAddress(found[0])
		}
	}
	return clients
}

// withoutAddress removes the IP address that follows the name of a host, if the server has resolved one.
func withoutAddress(words string) string {
	first, rest, _ := strings.Cut(words, " ")
	if _, err := netip.ParseAddr(first); err == nil {
		return rest
	}
	return words
}
