package mysql

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/dial"
)

// mayKill reports whether the account can end other users' sessions. A grant for a kill procedure suffices. Otherwise it tries a KILL, and
// goes by the account's privileges if it cannot try one.
func (s *server) mayKill(ctx context.Context, c *sql.Conn, rights sessionRights, replica string) bool {
	if rights.hasKillProcedure() {
		return true
	}

	killed, tried := s.tryKill(ctx, c, replica)
	if tried {
		return killed
	}
	return rights.hasKillPrivilege()
}

// hasKillProcedure reports whether the account has a grant for the procedure with which a managed server ends sessions.
func (r sessionRights) hasKillProcedure() bool {
	return slices.ContainsFunc(managedServers, func(m managedServer) bool { return len(r.grants["PROCEDURE "+m.killProcedure]) > 0 })
}

// hasKillPrivilege reports whether the account has a privilege that allows KILL for the sessions of others.
func (r sessionRights) hasKillPrivilege() bool {
	if r.allow("CONNECTION ADMIN") || r.allow("CONNECTION_ADMIN") {
		return true
	}

	// From MariaDB 11 on, SUPER no longer includes that right.
	var major int
	_, _ = fmt.Sscanf(r.version, "%d", &major)
	superSuffices := !r.mariadb || major < 11
	return superSuffices && r.allow("SUPER")
}

// tryKill opens a connection that does not log in, and so belongs to no account, and kills it. That is not tried unless the server of c
// shows the connection: a proxy has IDs of its own.
func (s *server) tryKill(ctx context.Context, c *sql.Conn, replica string) (killed, tried bool) {
	config, err := Dialect{}.config(s.conn)
	if err != nil {
		return false, false
	}
	if replica != "" {
		config.Net = "tcp"
		config.Addr = replica
	}

	victim, err := s.dialer.Dial(ctx, config.Net, config.Addr, dial.Options{Timeout: sqldb.ProbeTimeout})
	if err != nil {
		return false, false
	}
	defer victim.Close()

	deadline := time.Now().Add(sqldb.ProbeTimeout)
	_ = victim.SetReadDeadline(deadline)
	id := readGreeting(victim)

	isVictim := func(p process) bool { return p.id == id && p.user == notLoggedIn }
	_, shown, _ := findProcesses(ctx, c, isVictim)
	if len(shown) == 0 {
		return false, false
	}

	// A failure that may pass says nothing about the account's rights.
	err = kill(ctx, c, id)
	if worthRetrying(err) {
		return false, false
	}
	return err == nil, true
}

// maxGreetingLen limits how many bytes of a server's first packet are read.
const maxGreetingLen = 1 << 10

// readGreeting returns the connection's ID from a server's first packet, where it follows the version; 0 if there is none.
func readGreeting(r io.Reader) uint64 {
	// The header has three bytes of length and one of sequence number, which is 0 in the first packet.
	var header uint32
	if err := binary.Read(r, binary.LittleEndian, &header); err != nil {
		return 0
	}
	length := int64(min(header, maxGreetingLen))
	packet, _ := io.ReadAll(io.LimitReader(r, length))

	// The version ends with a zero byte.
	_, afterVersion, _ := bytes.Cut(packet, []byte{0})
	if len(afterVersion) < 4 {
		return 0
	}
	return uint64(binary.LittleEndian.Uint32(afterVersion))
}
