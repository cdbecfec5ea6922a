//go:build integration

package database_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/backend"
)

// The first drop is held up after it has found that the second login grants the same. The second must not count on the first meanwhile.
func TestLoginsThatEndTogetherDoNotCountOnEachOthersGrants(t *testing.T) {
	s := newShopWithReaders(t)
	s.srv.Exec(t, "CREATE TABLE shop.barrier ()", "ALTER TABLE shop.barrier OWNER TO master")
	const mayPassOn = `; GRANT USAGE ON SCHEMA shop TO "{{name}}"; GRANT SELECT ON shop.items TO "{{name}}" WITH GRANT OPTION`
	first := s.issueFor(t, `; GRANT SELECT ON shop.barrier TO "{{name}}"`+mayPassOn, nil)
	second := s.issueFor(t, mayPassOn, nil)
	first.run("GRANT SELECT ON shop.items TO web")
	second.run("GRANT SELECT ON shop.items TO web")

	// An open transaction that has changed a table's privileges holds up every other change of them.
	barrier, err := s.srv.DB(t).Begin()
	must(t, err)
	defer barrier.Rollback()
	_, err = barrier.Exec("GRANT SELECT ON shop.barrier TO web")
	must(t, err)

	results := make(chan error, 2)
	for i, l := range []*login{first, second} {
		go func() { results <- l.destroy(t.Context()) }()
		eventually(t, "a drop that waits or has ended", func() bool {
			waiting := s.srv.Column(t, "SELECT pid FROM pg_locks WHERE NOT granted")
			return len(waiting)+len(results) > i
		})
	}
	must(t, barrier.Rollback())
	<-results
	<-results

	wantValue(t, s.web, "TABLE shop.items", "7")

	// One of them has to stay until the owner has repeated its grant.
	firstErr, secondErr := first.destroyPatiently(t), second.destroyPatiently(t)
	if backend.IsPermanent(firstErr) == backend.IsPermanent(secondErr) {
		t.Errorf("got the errors %v and %v, want one login to stay", firstErr, secondErr)
	}
	s.srv.Exec(t, "GRANT SELECT ON shop.items TO web")
	must(t, first.destroy(t.Context()))
	must(t, second.destroy(t.Context()))
}

func TestLoginsThatHaveGrantedTheSameMembershipEndTogether(t *testing.T) {
	s := newShopWithReaders(t)

	for round := range 5 {
		member := fmt.Sprint("permanent", round)
		s.srv.Exec(t, "CREATE ROLE "+member)

		var logins []*login
		for range 4 {
			l := s.issueFor(t, `; GRANT shop_reader TO "{{name}}" WITH ADMIN OPTION`, nil)
			l.run("GRANT shop_reader TO " + member)
			logins = append(logins, l)
		}

		for _, err := range destroyTogether(t, logins) {
			must(t, err)
		}
		wantValue(t, s.srv.DB(t), "SELECT pg_has_role('"+member+"', 'shop_reader', 'USAGE')", "true")
	}
}
