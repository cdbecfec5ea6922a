//go:build manual

package releases

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
)

// targets are the servers on loopback at which the release creates credentials. Those that it has no engine for are nil.
type targets struct {
	postgres, mariadb *dbtest.Server
	redis             *dbtest.Redis
	rabbitMQ          *rabbittest.Server
	aws               *awstest.Server
	issuer            *jwttest.Provider
}

func (r *recorder) startTargets() {
	t := r.t
	r.targets.postgres, r.targets.mariadb = dbtest.StartPostgres(t), dbtest.StartMariaDB(t)
	r.targets.aws, r.targets.issuer = awstest.New(), jwttest.NewProvider(t)
	t.Cleanup(r.targets.aws.Close)
	r.targets.aws.AddRole(awstest.Role{ARN: awsRole})
	if !r.has(hasKeySetType) {
		r.relaxIssuer()
	}
	if r.has(hasRedis) {
		r.targets.redis = dbtest.StartRedisWithACLFile(t)
	}
	if r.has(hasRabbitMQ) {
		r.targets.rabbitMQ = rabbittest.Start(t)
	}

	web := httptest.NewServer(webServices())
	t.Cleanup(web.Close)
	audit, err := net.Listen("tcp", porttest.FreeAddr(t))
	check(t, err)
	t.Cleanup(func() { audit.Close() })
	go collect(audit, "", io.Discard)

	r.Services = services{Web: hostOf(web.URL), Audit: audit.Addr().String(), AWS: hostOf(r.targets.aws.URL)}
}

// relaxIssuer lets the issuer give its keys to a client that accepts only plain JSON, as most real issuers do.
func (r *recorder) relaxIssuer() {
	issuer := r.targets.issuer
	issuer.Stop()
	listener, err := net.Listen("tcp", hostOf(issuer.URL))
	check(r.t, err)
	r.t.Cleanup(func() { listener.Close() })

	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		req.Header.Set("Accept", "application/jwk-set+json")
		issuer.ServeHTTP(w, req)
	}))
}

func hostOf(url string) string { return strings.TrimPrefix(url, "http://") }

// fillDatabases makes one mount with a connection to each kind of database.
func (r *recorder) fillDatabases() {
	path := r.mount("db", object{"type": "database", "config": object{"default_lease_ttl": "24h"}})
	r.fillPostgres(path)
	if r.has(hasDemandedTLS) {
		r.fillDemandedTLS(path)
	}

	mariadb := r.targets.mariadb
	r.store(path+"/config/mariadb", object{
		"plugin_name": "mysql-database-plugin", "connection_url": mariadb.URL(mariadb.Addr), "allowed_roles": "mariadb",
		"username": mariadb.User, "password": mariadb.Password,
	})
	r.store(path+"/roles/mariadb", object{
		"db_name": "mariadb", "creation_statements": `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'`,
	})
	r.lookUp(r.get(path + "/creds/mariadb"))

	if r.has(hasRedis) {
		r.fillRedis(path)
	}
	r.readBack(path+"/config?list=true", path+"/roles?list=true")
}

// fillPostgres makes a connection whose password only Leasehold knows, with a lease and static roles.
func (r *recorder) fillPostgres(path string) {
	server, user := r.targets.postgres, r.part+"_leasehold"
	server.Exec(r.t, `CREATE ROLE `+user+` LOGIN SUPERUSER PASSWORD 'made-up'`, `CREATE TABLE `+user+` (password text)`)

	// The rotation also writes the new password into a table, from which the recorder learns it.
	connection := object{
		"plugin_name": "postgresql-database-plugin", "connection_url": server.URL(server.Addr), "allowed_roles": "*",
		"username": user, "password": "made-up", "max_open_connections": 3,
		"root_rotation_statements": []string{
			`ALTER ROLE "{{username}}" PASSWORD '{{password}}'`, `INSERT INTO ` + user + ` VALUES ('{{password}}')`,
		},
	}
	if r.has(hasRotation) {
		connection["password_policy"], connection["rotation_period"] = r.name("digits"), "1000h"
	}
	if r.has(hasGroups) {
		connection["client_url"] = "postgresql://database.test/shop"
	}
	r.store(path+"/config/postgres", connection)
	r.write(path+"/rotate-root/postgres", nil)
	password := server.Column(r.t, `SELECT password FROM `+user)[0]
	r.Accounts = append(r.Accounts, account{Kind: "postgresql", Address: server.Addr, Password: password, Creds: path + "/creds/postgres"})

	r.store(path+"/roles/postgres", object{
		"db_name": "postgres", "default_ttl": "30h", "max_ttl": "100h", "revocation_statements": `DROP ROLE IF EXISTS "{{name}}"`,
		"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`,
	})
	r.lookUp(r.get(path + "/creds/postgres"))
	if !r.has(hasRotation) {
		return
	}

	one, first, second := r.part+"_one", r.part+"_first", r.part+"_second"
	server.Exec(r.t, `CREATE ROLE `+one+` LOGIN`, `CREATE ROLE `+first+` LOGIN`, `CREATE ROLE `+second+` LOGIN`)
	r.store(path+"/static-roles/one", object{"db_name": "postgres", "username": one, "rotation_period": "100h"})
	r.store(path+"/static-roles/two", object{
		"db_name": "postgres", "usernames": []string{first, second}, "rotation_period": "100h", "overlap": "10h",
	})
	r.write(path+"/rotate-role/two", object{"skip_overlap": true})
	r.readBack(path+"/static-roles?list=true", path+"/static-creds/one", path+"/static-creds/two")
}

// fillDemandedTLS makes a connection with TLS that its URL does not ask for, and with passwords that are not hashed.
func (r *recorder) fillDemandedTLS(path string) {
	server := r.targets.postgres
	r.store(path+"/config/demanding", object{
		"plugin_name": "postgresql-database-plugin", "username": server.User, "password": server.Password,
		"connection_url": "postgresql://{{username}}:{{password}}@" + server.Addr + "/" + server.Database,
		"tls":            true, "tls_ca": server.CA, "password_authentication": "plain",
	})
}

func (r *recorder) fillRedis(path string) {
	server, user, password := r.targets.redis, r.name("leasehold"), r.name("password-at-redis")
	server.Do("ACL", "SETUSER", user, "on", ">"+password, "+@all")
	host, port, err := net.SplitHostPort(server.Addr)
	check(r.t, err)

	r.store(path+"/config/redis", object{
		"plugin_name": "redis-database-plugin", "host": host, "port": port, "persistence": "aclfile", "allowed_roles": "redis",
		"username": user, "password": password,
	})
	r.store(path+"/roles/redis", object{"db_name": "redis", "creation_statements": `["~app:*", "+@read"]`})
	r.lookUp(r.get(path + "/creds/redis"))
	r.Accounts = append(r.Accounts, account{Kind: "redis", Address: server.Addr, Password: password, Creds: path + "/creds/redis"})
}

func (r *recorder) fillRabbitMQ() {
	if !r.has(hasRabbitMQ) {
		return
	}
	server, user, password := r.targets.rabbitMQ, r.name("leasehold"), r.name("password-at-rabbitmq")
	server.PutUser(r.t, user, password, "administrator")

	path := r.mount("rabbitmq", object{"type": "rabbitmq"})
	r.store(path+"/config/connection", object{"connection_uri": server.URL, "username": user, "password": password})
	r.store(path+"/config/lease", object{"ttl": "24h", "max_ttl": "100h"})
	r.store(path+"/roles/orders", object{"tags": "management", "vhosts": `{"/": {"configure": "^orders$", "write": "", "read": ".*"}}`})
	r.lookUp(r.get(path + "/creds/orders"))
	r.Accounts = append(r.Accounts, account{
		Kind: "rabbitmq", Address: hostOf(server.URL), Password: password, Creds: path + "/creds/orders",
	})
}

// fillAWS leases each type of credential. The early mount rotates the key, which the late one then shares.
func (r *recorder) fillAWS() {
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`
	server, path := r.targets.aws, r.mount("aws", object{"type": "aws"})

	key := server.OperatorKeys()[0]
	root := object{
		"access_key": key.ID, "secret_key": key.Secret, "region": "eu-central-1", "iam_endpoint": server.URL, "sts_endpoint": server.URL,
	}
	if r.has(hasSTSRegions) {
		root["sts_region"] = "eu-west-1"
	}
	r.store(path+"/config/root", root)
	if r.part == "early" {
		r.write(path+"/config/rotate-root", nil)
	}
	r.Services.AWSKey = server.OperatorKeys()[0]
	r.store(path+"/config/lease", object{"lease": "24h", "lease_max": "100h"})

	r.store(path+"/roles/user", object{"credential_type": "iam_user", "policy_document": policy, "iam_tags": object{"team": "shop"}})
	r.store(path+"/roles/assumed", object{"credential_type": "assumed_role", "role_arns": []string{awsRole}, "default_sts_ttl": "1h"})
	r.store(path+"/roles/federated", object{"credential_type": "federation_token", "policy_document": policy})
	r.store(path+"/roles/session", object{"credential_type": "session_token"})
	for _, role := range []string{"user", "assumed", "federated", "session"} {
		r.lookUp(r.get(path + "/creds/" + role))
	}

	// Nobody can end a session, so its lease stays after the revocation.
	if r.has(hasStillValid) {
		r.revokeInVain(r.lookUp(r.get(path + "/creds/session")))
	}

	// AWS verifies the signature of the call, and so the sealed key.
	r.use(r.asRoot("GET", path+"/creds/federated", nil), "lease_id", "lease_duration", "data")
}

const awsRole = "arn:aws:iam::" + awstest.Account + ":role/audit"
