// Package programs tests the database engine with the programs that teams run beside PostgreSQL: migration tools, and Patroni. All are
// the real ones, from Debian's packages.
//
// The tests have the tag servers, and "make test-servers" runs them on several versions of PostgreSQL. To run one by itself, as root:
//
//	scripts/servers/inside.sh /var/cache/leasehold-servers/sid go test -tags=servers -count=1 -run=TestMigrations -v ./test/programs
package programs
