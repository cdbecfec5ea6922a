package features

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/compare"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// target is a mount whose role "app" leases credentials at a server on loopback.
type target struct {
	name, path string
	mounted    *fixture
	field      string // the field of a response that names the credential
}

// targets has one of each kind. A server starts when a job first needs it.
type targets struct {
	postgres, mariaDB, redis, rabbitMQ, webhook, aws target

	// inPostgres runs SQL as the superuser. The answer has the first value of its result, if any, in the field "value".
	inPostgres func(statement string) step
}

func newTargets(s *compare.Setting) targets {
	// Both clusters use the same PostgreSQL and the same RabbitMQ, which are slow to start.
	postgres := sync.OnceValues(func() (*postgresServer, error) { return startPostgres(s) })
	rabbitMQ := sync.OnceValues(func() (*rabbittest.Server, error) {
		server, err := rabbittest.Open()
		if err == nil {
			s.Defer(server.Close)
		}
		return server, err
	})

	of := func(name, path, field string, setUp step) target {
		return target{name, path, &fixture{name, setUp}, field}
	}
	return targets{
		postgres: of("PostgreSQL", "postgres", "data.username", using(postgres, mountPostgres)),
		mariaDB:  of("MariaDB", "mariadb", "data.username", mountMariaDB),
		redis:    of("Redis", "redis", "data.username", mountRedis),
		rabbitMQ: of("RabbitMQ", "rabbitmq", "data.username", using(rabbitMQ, mountRabbitMQ)),
		webhook:  of("webhook", "hooks", "lease_id", mountWebhook),
		aws:      of("AWS", "aws", "data.access_key", mountAWS),

		inPostgres: func(statement string) step {
			return using(postgres, func(server *postgresServer) step { return server.run(statement) })
		},
	}
}

// using runs a step that needs a server.
func using[Server any](start func() (Server, error), with func(Server) step) step {
	return func(c *call) error {
		server, err := start()
		if err != nil {
			return err
		}
		return with(server)(c)
	}
}

// mountDatabase mounts the engine database, with the connection "main" and the role "app".
func mountDatabase(path string, connection api.Fields, creation string) step {
	connection["allowed_roles"] = "*"
	return all(mount(path, "database"), put(path+"/config/main", encode(connection)), databaseRole(path+"/roles/app", creation))
}

func databaseRole(path, creation string) step {
	return put(path, encode(api.Fields{"db_name": "main", "default_ttl": "5h", "creation_statements": creation}))
}

type postgresServer struct {
	*dbtest.Server
	db *sql.DB
}

// startPostgres starts a server with the account and the group that the manual has.
func startPostgres(s *compare.Setting) (*postgresServer, error) {
	server, err := dbtest.OpenPostgres()
	if err != nil {
		return nil, err
	}
	s.Defer(server.Close)

	connector, err := server.Connector(server.User, server.Password, server.Database)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(2)
	s.Defer(func() { db.Close() })

	_, err = db.Exec(`CREATE ROLE leasehold LOGIN CREATEROLE PASSWORD 'made-up';
		CREATE ROLE readers; GRANT readers TO leasehold WITH ADMIN OPTION`)
	return &postgresServer{server, db}, err
}

func (p *postgresServer) run(statement string) step {
	return func(c *call) error {
		var value any
		err := p.db.QueryRowContext(c.ctx, c.expand(statement)).Scan(&value)
		c.answer = api.Fields{"value": value}
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		return err
	}
}

// postgresCreation is the statement that creates a member of a group.
func postgresCreation(group string) string {
	return `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' CONNECTION LIMIT 20 IN ROLE ` + group
}

func mountPostgres(server *postgresServer) step {
	return mountDatabase("postgres", api.Fields{
		"plugin_name": "postgresql-database-plugin", "connection_url": server.URL(server.Addr),
		"username": "leasehold", "password": "made-up", "password_authentication": "scram-sha-256",
	}, postgresCreation("readers"))
}

func mountMariaDB(c *call) error {
	server, err := dbtest.OpenMariaDB()
	if err != nil {
		return err
	}
	c.side.setting.Defer(server.Close)

	return mountDatabase("mariadb", api.Fields{
		"plugin_name": "mysql-database-plugin", "connection_url": server.URL(server.Addr),
		"username": server.User, "password": server.Password,
	}, `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON test.* TO '{{name}}'@'%'`)(c)
}

// mountRedis starts a server that keeps its users in a file, as the manual's does. Only Leasehold writes that file.
func mountRedis(c *call) error {
	users, address := filepath.Join(c.variables["dir"], "users.acl"), c.side.setting.Address()
	if err := os.WriteFile(users, []byte("user default off\nuser leasehold on >made-up ~* &* +@all\n"), 0o600); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}

	server := command.Process("redis-server", "--bind", host, "--port", port, "--aclfile", users, "--save", "")
	if err := c.side.setting.Start(server); err != nil {
		return err
	}
	err = measure.Retry(c.ctx, time.Minute, 50*time.Millisecond, func(context.Context) error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return fmt.Errorf("wait for Redis: %w", err)
		}
		return conn.Close()
	})
	if err != nil {
		return err
	}

	connection := api.Fields{
		"plugin_name": "redis-database-plugin", "host": host, "port": port, "username": "leasehold", "password": "made-up",
	}
	if !c.side.OpenBao {
		connection["persistence"] = "aclfile"
	}
	return mountDatabase("redis", connection, `["~app:*", "+@read"]`)(c)
}

func mountRabbitMQ(server *rabbittest.Server) step {
	connection := api.Fields{"connection_uri": server.URL, "username": rabbittest.User, "password": rabbittest.Password}
	return all(mount("rabbitmq", "rabbitmq"), put("rabbitmq/config/connection", encode(connection)),
		put("rabbitmq/roles/app", encode(api.Fields{"vhosts": `{"/": {"configure": "^a", "write": "^a", "read": "^a"}}`})))
}

// mountWebhook starts a service that agrees to everything.
func mountWebhook(c *call) error {
	server := httptest.NewServer(respond(http.StatusOK, `{}`))
	c.side.setting.Defer(server.Close)

	return all(mount("hooks", "webhook"), put("hooks/config", `{"allowed_hosts": ["127.0.0.1"]}`),
		put("hooks/roles/app", encode(api.Fields{
			"issue_url": server.URL, "renew_url": server.URL, "revoke_url": server.URL,
			"secret": "correct horse battery staple", "default_ttl": "5h",
		})))(c)
}

// mountAWS starts the simulation of IAM and STS that the engine's tests use.
func mountAWS(c *call) error {
	server := awstest.New()
	c.side.setting.Defer(server.Close)

	const policy = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]}`
	return all(mount("aws", "aws"),
		put("aws/config/root", encode(api.Fields{
			"access_key": server.Key.ID, "secret_key": server.Key.Secret, "iam_endpoint": server.URL, "sts_endpoint": server.URL,
		})),
		put("aws/roles/app", encode(api.Fields{"credential_type": "iam_user", "policy_document": policy})))(c)
}
