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

// mayKill reports whether the account can end other users' sessions. Only where that cannot be tried, the names of its privileges decide.
func (s *server) mayKill(ctx context.Context, c *sql.Conn, a sessionRights, replica string) bool {
	if slices.ContainsFunc(killProcedures, func(name string) bool { return len(a.grants["PROCEDURE "+name]) > 0 }) {
		return true
	}
	if killed, tried := s.tryKill(ctx, c, replica); tried {
		return killed
	}
	var major int
	_, _ = fmt.Sscanf(a.version, "%d", &major)
	return a.allow("CONNECTION ADMIN") || a.allow("CONNECTION_ADMIN") || (a.allow("SUPER") && (!a.mariadb || major < 11))
}

// tryKill opens a connection that does not log in, and so belongs to no account, and kills it. That is not tried unless the server of c
// shows the connection: a proxy has IDs of its own.
func (s *server) tryKill(ctx context.Context, c *sql.Conn, replica string) (killed, tried bool) {
	config, err := Dialect{}.config(s.conn)
	if err != nil {
		return false, false
	}
	if replica != "" {
		config.Net, config.Addr = "tcp", replica
	}
	victim, err := s.dialer.Dial(ctx, config.Net, config.Addr, dial.Options{Timeout: sqldb.ProbeTimeout})
	if err != nil {
		return false, false
	}
	defer victim.Close()
	_ = victim.SetReadDeadline(time.Now().Add(sqldb.ProbeTimeout))
	id := readGreeting(victim)
	if _, found, _ := findProcesses(ctx, c, func(p process) bool { return p.id == id && p.user == notLoggedIn }); len(found) == 0 {
		return false, false
	}
	err = kill(ctx, c, id)
	return err == nil, err == nil || needsOperator(err)
}

// readGreeting returns the connection's ID from a server's first packet, where it follows the version; 0 if there is none.
func readGreeting(r io.Reader) uint64 {
	var header uint32
	if binary.Read(r, binary.LittleEndian, &header) != nil {
		return 0
	}
	packet, _ := io.ReadAll(io.LimitReader(r, int64(min(header, 1<<10))))
	_, rest, _ := bytes.Cut(packet, []byte{0})
	if len(rest) < 4 {
		return 0
	}
	return uint64(binary.LittleEndian.Uint32(rest))
}
