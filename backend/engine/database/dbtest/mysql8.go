package dbtest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// mysql8 is a proxy that gives MariaDB the second password of MySQL 8, because Debian's releases have no MySQL server. It follows the rules
// of MySQL's manual: RETAIN CURRENT PASSWORD makes the primary password the second one, a change without it leaves the second one, and
// DISCARD OLD PASSWORD drops it. MariaDB checks logins against both.
type mysql8 struct {
	mu       sync.Mutex           // guards accounts and history
	accounts map[string][2]string // the primary and the second password of each account, as SQL literals
	history  map[string]bool      // the keys are an account joined with a password that it has had; nil if reuse is allowed
}

// StartMySQL8 returns the address of a proxy that makes the MariaDB server at target look like MySQL 8. It knows only the passwords
// that were set through it, and no TLS. If the server is MySQL, it returns target.
func StartMySQL8(t testing.TB, target string) (addr string) {
	t.Helper()
	return (&mysql8{accounts: map[string][2]string{}}).start(t, target)
}

// StartMySQL8WithHistory is like StartMySQL8, but the proxy refuses a password that the account has had, as with password_history.
func StartMySQL8WithHistory(t testing.TB, target string) (addr string) {
	t.Helper()
	return (&mysql8{accounts: map[string][2]string{}, history: map[string]bool{}}).start(t, target)
}

func (m *mysql8) start(t testing.TB, target string) (addr string) {
	t.Helper()
	if IsMySQL() {
		return target
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { m.serve(t, client, target) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		wg.Wait()
	})

	return listener.Addr().String()
}

// serve forwards the data of one client until either side ends. It translates the requests, and passes the responses on as they are.
func (m *mysql8) serve(t testing.TB, client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}

	var wg sync.WaitGroup
	defer wg.Wait()
	defer server.Close()
	wg.Go(func() {
		defer client.Close()
		io.Copy(client, server)
	})

	// The end of the test closes the connection, or the cleanup would wait for clients that are still connected.
	defer context.AfterFunc(t.Context(), func() { server.Close() })()
	for m.forward(client, server) == nil {
	}
}

// forward passes one packet of the client on, and translates it if it is a query.
func (m *mysql8) forward(client io.Reader, server io.Writer) error {
	const query = "\x03" // the first byte of COM_QUERY

	// The header has the length in three bytes, and then a sequence number.
	var header uint32
	if err := binary.Read(client, binary.LittleEndian, &header); err != nil {
		return err
	}
	sequence, packet := header>>24, make([]byte, header&0xffffff)
	if _, err := io.ReadFull(client, packet); err != nil {
		return err
	}

	// Only the first packet of a command has the sequence number 0.
	if text, ok := strings.CutPrefix(string(packet), query); ok && sequence == 0 {
		packet = []byte(query + m.translate(text))
	}
	_, err := server.Write(append(binary.LittleEndian.AppendUint32(nil, sequence<<24|uint32(len(packet))), packet...))
	return err
}

// alterPassword matches the statements that change an account's passwords. Its groups are the account, the new password and RETAIN.
var alterPassword = regexp.MustCompile(`^ALTER USER (\S+) (?:IDENTIFIED BY ('.*')( RETAIN CURRENT PASSWORD)?|DISCARD OLD PASSWORD)$`)

// translate returns the statement that MariaDB gets in the place of one for MySQL 8. It changes those about passwords, and those that
// ask for the kind of server.
func (m *mysql8) translate(text string) string {
	text = strings.Replace(text, "/*M!100402 'M', */", "", 1)
	match := alterPassword.FindStringSubmatch(text)
	if text == "SELECT VERSION()" {
		return "SELECT '8.4.0'"
	} else if match == nil {
		return text
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	account, password, retain := match[1], match[2], match[3] != ""

	// 3638 is MySQL's error for a password that the account has had.
	if m.history != nil && password != "" {
		if m.history[account+password] {
			return "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 3638"
		}
		m.history[account+password] = true
	}

	primary, second := m.accounts[account][0], m.accounts[account][1]
	switch {
	// Without a new password, the statement is DISCARD OLD PASSWORD.
	case password == "":
		second = ""

	// An empty password also drops the second one, and cannot be retained itself.
	case password == "''":
		primary, second = password, ""
	case retain && primary == "''":
		return "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 3878"

	case retain:
		primary, second = password, primary

	default:
		primary = password
	}
	m.accounts[account] = [2]string{primary, second}

	// MariaDB lets an account have several methods of authentication, each with its own password.
	text = "ALTER USER " + account + " IDENTIFIED VIA mysql_native_password USING PASSWORD(" + primary + ")"
	if second != "" {
		text += " OR mysql_native_password USING PASSWORD(" + second + ")"
	}
	return text
}
