// Package services tests "leasehold run -file" with two services that know nothing of Leasehold: gunicorn with SQLAlchemy, and Java with
// HikariCP, both from Debian's packages. They get five requests a second while their credentials are rotated, the leader is killed, the
// cluster loses its majority and a lease is revoked.
//
// "make test-system" runs a short form. The full one takes about ten minutes, and prints the table of docs/internals/reliability.md. With
// -agent, a second pair of services gets its file from the agent of OpenBao or Vault, at the same time and with the same roles:
//
//	make build && go test -tags=system -count=1 -timeout=30m -v ./test/services -full -agent=$(command -v bao)
package services
