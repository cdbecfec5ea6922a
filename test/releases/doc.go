// Package releases tests that this build opens the data of every release.
//
// testdata has a recording for each released feature level: the files of three nodes, of which one was killed, a backup, and what the
// release itself answered about them. The tests run whole servers on those files, in virtual time and on a simulated network. So the data
// does not age, and no target is ever called. All keys and passwords in it are made up.
//
// A release contains its own recording, which never changes afterwards. To add it, let the files record*_test.go store whatever is new.
// Then run this with the last commit that changes the program:
//
//	go test -tags=manual ./test/releases -run=TestRecord -commit=COMMIT
//
// That builds the release, and needs the PostgreSQL, MariaDB, Redis and RabbitMQ that scripts/deps.sh installs. Then add its level to
// releasedLevels.
package releases
