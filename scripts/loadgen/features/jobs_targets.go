package features

import "slices"

var (
	lookUpLease = put("sys/leases/lookup", `{"lease_id": "$lease"}`)
	renewLease  = put("sys/leases/renew", `{"lease_id": "$lease", "increment": "6h"}`)
	revokeLease = put("sys/leases/revoke", `{"lease_id": "$lease", "sync": true}`)

	keepLease      = keep("lease", "lease_id")
	leaseIsRenewed = equals("lease_duration", 6*3600)
	leaseIsGone    = refused(400, lookUpLease)
)

// issue takes the lease $lease.
func (t target) issue() step { return all(get(t.path+"/creds/app"), keepLease) }

// jobs returns what every target does. Each job revokes its leases, so that the number of users at the target stays the same.
func (t target) jobs(calls, level int) []job {
	mounted := needs(t.mounted)
	return []job{
		{name: t.name + ": issue", calls: calls, clients: 4, level: level, needs: mounted,
			do: get(t.path + "/creds/app"), check: all(has(t.field), keepLease, revokeLease)},
		{name: t.name + ": renew", calls: calls, clients: 4, level: level, needs: mounted, given: t.issue(),
			do: renewLease, check: all(leaseIsRenewed, revokeLease)},
		{name: t.name + ": revoke", calls: calls, clients: 4, level: level, needs: mounted, given: t.issue(),
			do: revokeLease, check: leaseIsGone},
	}
}

func targetJobs(z sizes, t targets) []job {
	return slices.Concat(t.postgres.jobs(20, 0), postgresJobs(z, t), t.mariaDB.jobs(20, 0), t.redis.jobs(30, 0), t.rabbitMQ.jobs(15, 0))
}

func postgresJobs(z sizes, t targets) []job {
	mounted := needs(t.postgres.mounted)
	leased := needs(t.postgres.mounted, &fixture{"PostgreSQL user", all(t.postgres.issue(), keep("user_lease", "lease_id"))})

	// The members of a group of their own show whether the users are dropped.
	users := z.of("PostgreSQL users", 100, 50_000)
	issueMany := all(
		t.inPostgres(`CREATE ROLE "$side$id" ADMIN leasehold`),
		databaseRole("postgres/roles/$id", postgresCreation(`"$side$id"`)),
		repeat(users, get("postgres/creds/$id")))
	areDropped := all(
		t.inPostgres(`SELECT count(*) FROM pg_auth_members WHERE roleid = '"$side$id"'::regrole AND NOT admin_option`), equals("value", 0))

	createStatic := func(name string) step {
		return all(t.inPostgres(`CREATE ROLE "${side}`+name+`" LOGIN ADMIN leasehold`),
			put("postgres/static-roles/"+name, `{"db_name": "main", "rotation_period": "24h", "username": "${side}`+name+`"}`),
			get("postgres/static-creds/"+name), keep("password", "data.password"))
	}
	static := needs(t.postgres.mounted, &fixture{"static role", createStatic("static")})
	hasNewPassword := all(get("postgres/static-creds/$id"), has("data.password"), lacks(`"password":"$password"`))

	return []job{
		{name: "PostgreSQL: look up a lease", calls: 300, needs: leased,
			do: put("sys/leases/lookup", `{"lease_id": "$user_lease"}`), check: equals("data.id", "$user_lease")},
		{name: "PostgreSQL: revoke a prefix of " + number(users) + " users", calls: 1, clients: 1, waited: true, needs: mounted,
			given: issueMany, do: put("sys/leases/revoke-prefix/postgres/creds/$id", `{"sync": true}`), check: areDropped},

		{name: "PostgreSQL: rotate a static role", calls: 8, clients: 4, needs: mounted, given: createStatic("$id"),
			do:    put("postgres/rotate-role/$id", ""),
			check: all(hasNewPassword, remove("postgres/static-roles/$id"))},
		{name: "PostgreSQL: read a static role", calls: 300, needs: static,
			do: get("postgres/static-creds/static"), check: equals("data.password", "$password")},
	}
}

// ownTargetJobs are those that OpenBao lacks.
func ownTargetJobs(t targets) []job {
	mounted := needs(t.postgres.mounted)
	issueUser := all(t.postgres.issue(), keep("user", "data.username"))

	return slices.Concat(t.webhook.jobs(100, onlyLeasehold), t.aws.jobs(30, onlyLeasehold), []job{
		{name: "PostgreSQL: compare the users with the leases", calls: 10, clients: 1, level: onlyLeasehold, needs: mounted,
			do: put("sys/leases/reconcile", `{"mount": "postgres"}`), check: equals("data.orphan_count", 0)},
		{name: "PostgreSQL: find a user in the history", calls: 20, level: since0_10, needs: mounted, given: all(issueUser, revokeLease),
			do: get("sys/leases/history?prefix=postgres&username=$user"), check: equals("data.leases.0.username", "$user")},
	})
}
