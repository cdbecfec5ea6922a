package database

import (
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend"
)

// Only MySQL returns this error, and the distribution has only MariaDB: the test checks the message for the operator, not the
// behaviour of MySQL.
func TestAnAccountThatDefinedSomethingNamesThePrivilege(t *testing.T) {
	p := &pool{dialect: mysqlDialect{}, conn: &connection{Password: "secret"}}
	err := p.destroyError(definerError(&mysql.MySQLError{Number: 4006, Message: "User 'x'@'%' is referenced as a definer account in a view."}))
	for _, want := range []string{"can no longer log in", "DEFINER", "ALLOW_NONEXISTENT_DEFINER", "SET_USER_ID"} {
		if !backend.IsPermanent(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want a permanent error with %q in it", err, want)
		}
	}
}
