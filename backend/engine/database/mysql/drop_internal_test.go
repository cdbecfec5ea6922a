package mysql

import (
	"errors"
	"strings"
	"testing"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// Only MySQL returns this error, and the distribution has only MariaDB: the test checks the message for the operator, not the
// behaviour of MySQL.
func TestAnAccountThatDefinedSomethingNamesThePrivilege(t *testing.T) {
	err := definerError(&gomysql.MySQLError{Number: 4006, Message: "User 'x'@'%' is referenced as a definer account in a view."})
	shown := backend.Scrub("end the login: "+err.Error(), nil) // as the engine shortens it
	if !errors.As(err, new(*dialect.OperatorError)) {
		t.Errorf("got %q, want an error for the operator", shown)
	}
	for _, want := range []string{"can no longer log in", "DEFINER", "ALLOW_NONEXISTENT_DEFINER", "SET_USER_ID"} {
		if !strings.Contains(shown, want) {
			t.Errorf("got %q, want %q in it", shown, want)
		}
	}
}
