package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/aws"
	"github.com/leasehold/leasehold/test/sim/target/rabbitmq"
	"github.com/leasehold/leasehold/test/sim/target/redis"
	"github.com/leasehold/leasehold/test/sim/target/sql"
	"github.com/leasehold/leasehold/test/sim/target/webhook"
)

// model is a modelled target, and how an engine is set up for it. Paths are relative to the mount.
type model interface {
	target.Model
	MountType() string
	Connection() (path string, fields map[string]any)
	Role(name string, variant int) (path string, fields map[string]any)
	Rights(variant int) string
	Credential(data map[string]any) (user, password string)
	RotatePath() string
	Secret(user, password string) string
	IsOwnAccount(name string) bool
	ResetOwnAccount()
	// Bystander makes sure that the target has an account of somebody else, and returns its names in the ledger.
	Bystander(name, password string) []string
}

// kind is a kind of target, with what its engine offers.
type kind struct {
	start        func(env target.Env, name string, rng *rand.Rand) (model, error)
	repairs      bool // see judge.Mount
	twoPasswords bool // one account can have an overlap
	holders      bool // roles have max_holders
}

var targetKinds = map[string]kind{
	"redis":    {start: startRedis(0), repairs: true, twoPasswords: true, holders: true},
	"sentinel": {start: startRedis(1), repairs: true, twoPasswords: true, holders: true},
	"postgres": {start: startSQL(sql.Postgres), holders: true},
	"mysql":    {start: startSQL(sql.MySQL), twoPasswords: true, holders: true},
	"webhook": {holders: true, start: func(env target.Env, name string, rng *rand.Rand) (model, error) {
		return webhook.New(env, name, webhook.Options{EnforceExpiry: rng.IntN(2) == 0}), nil
	}},
	"rabbitmq": {start: func(env target.Env, name string, _ *rand.Rand) (model, error) { return rabbitmq.New(env, name), nil }},
	"aws": {start: func(env target.Env, name string, rng *rand.Rand) (model, error) {
		return aws.New(env, name, aws.Options{Lag: pick(rng, []time.Duration{0, 0, time.Second})}), nil
	}},
}

// weightedKinds has the databases more often, because their engine does the most.
var weightedKinds = []string{"redis", "redis", "sentinel", "postgres", "postgres", "mysql", "mysql", "webhook", "rabbitmq", "aws"}

// enginesOf returns the engines of a node. Its engine database also knows the model of SQL servers.
func enginesOf(dialer dial.Dialer) []backend.Backend {
	list := all.List(dialer)
	i := slices.IndexFunc(list, func(b backend.Backend) bool { return b.Spec().Type == "database" })
	list[i] = database.New(database.Options{Dialer: dialer, Dialects: sql.Dialects()})
	return list
}

// The accounts of static roles have this password at first.
const firstPassword = "first-password"

var staticAccounts = []string{"one", "two_a", "two_b"}

// bystanders are accounts that Leasehold must leave alone: that of a person, and a lease of another cluster.
var bystanders = []string{"alice", backend.DefaultName(backend.Mark("0a1b2c3d"), "4f7k2m9q1x")}

// databaseEngine is what the models behind the engine database have in common.
type databaseEngine struct{}

func (databaseEngine) MountType() string                { return "database" }
func (databaseEngine) RotatePath() string               { return "rotate-root/main" }
func (databaseEngine) Secret(_, password string) string { return target.Hash(password) }
func (databaseEngine) IsOwnAccount(name string) bool    { return name == "leasehold" }

// Bystander has nothing to create: a database starts with these accounts, so that its files have them too.
func (databaseEngine) Bystander(name, _ string) []string { return []string{name} }

func (databaseEngine) Credential(data map[string]any) (user, password string) {
	user, _ = data["username"].(string)
	password, _ = data["password"].(string)
	return user, password
}

type redisModel struct {
	*redis.Model
	databaseEngine
	persistence string
}

func startRedis(sentinels int) func(target.Env, string, *rand.Rand) (model, error) {
	return func(env target.Env, name string, rng *rand.Rand) (model, error) {
		options := redis.Options{Name: name, Nodes: 1 + sentinels + rng.IntN(2), Sentinels: sentinels}
		options.File = pick(rng, []redis.File{redis.NoFile, redis.ConfigFile, redis.ACLFile})
		for _, account := range slices.Concat(staticAccounts, bystanders) {
			options.Users = append(options.Users, redis.User{Name: account, Password: firstPassword, Rules: "~* +@read"})
		}
		m, err := redis.New(env, options)
		return redisModel{Model: m, persistence: pick(rng, []string{"none", options.File.Persistence(), options.File.Persistence()})}, err
	}
}

func (m redisModel) Connection() (string, map[string]any) {
	return "config/main", m.Model.Connection(m.persistence)
}

func redisRules(variant int) string { return fmt.Sprintf("~v%d:* +@read", variant) }

func (redisModel) Role(name string, variant int) (string, map[string]any) {
	return "roles/" + name, map[string]any{"creation_statements": redisRules(variant)}
}

func (redisModel) Rights(variant int) string {
	rights, err := redis.Rights(redisRules(variant))
	if err != nil {
		panic(err)
	}
	return rights
}

type sqlModel struct {
	*sql.Model
	databaseEngine
}

func startSQL(flavour sql.Flavour) func(target.Env, string, *rand.Rand) (model, error) {
	return func(env target.Env, name string, _ *rand.Rand) (model, error) {
		options := sql.Options{Name: name, Flavour: flavour}
		for _, account := range slices.Concat(staticAccounts, bystanders) {
			options.Users = append(options.Users, sql.User{Name: account, Password: firstPassword})
		}
		return sqlModel{Model: sql.New(env, options)}, nil
	}
}

func (m sqlModel) Connection() (string, map[string]any) {
	fields := m.Model.Connection()
	fields["replicas"] = m.ReplicaAddr()
	return "config/main", fields
}

func (sqlModel) Rights(variant int) string { return sql.Rights(variant) }

func (sqlModel) Role(name string, variant int) (string, map[string]any) {
	return "roles/" + name, sql.Role(variant)
}

// isLeased reports whether an account of a mount's target can only be that of a lease.
func (m *mount) isLeased(a target.Account) bool {
	return !m.model.IsOwnAccount(a.Name) && a.Name != "default" && !slices.Contains(slices.Concat(staticAccounts, m.Bystanders), a.Name)
}
