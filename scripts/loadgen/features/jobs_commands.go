package features

// commands marks jobs as ones of the command line, whose own CPU time counts.
func commands(jobs []job) []job {
	for i := range jobs {
		jobs[i].name, jobs[i].meter, jobs[i].clients = "command: "+jobs[i].name, inCommands, 1
	}
	return jobs
}

// commandJobs are those that both command lines have. Each calls its own cluster.
func commandJobs(kv kvData) []job {
	v1, v2, filled := needs(kv.v1.mounted), needs(kv.v2.mounted), needs(kv.v1.mounted, kv.v1.filled)
	large := &fixture{"file of a large value", writeFile("$dir/large.json", encode(kv.large.value))}

	// With -q, curl reads no file of settings.
	curl := program("curl", "-q", "-sSf", "--cacert", "$ca", "-H", tokenHeader+": $token", "$leader/v1/kv1/plain")
	plain := needs(kv.v1.mounted, &fixture{"plain value", put("kv1/plain", `{"greeting": "hello"}`)})

	printsVersion := func(c *call) error { return contains(c.side.Version)(c) }

	return commands([]job{
		{name: "version", calls: 3, do: cli("version"), check: printsVersion},
		{name: "status", calls: 3, do: cli("status"), check: contains("Sealed")},
		{name: "read", calls: 3, needs: plain, do: cli("read", "kv1/plain"), check: contains("hello")},
		{name: "read, against curl", calls: 10, needs: plain, do: cli("read", "kv1/plain"), check: contains("hello"),
			versus: &alternative{"curl", curl}},
		{name: "write", calls: 3, needs: v1,
			do: cli("write", "kv1/new/$key", "a=$id"), check: all(get("kv1/new/$key"), equals("data.a", "$id"))},
		{name: "list " + number(kv.v1.keys) + " keys", calls: 2, needs: filled,
			do: cli("list", "kv1/many"), check: containsTimes("\n", kv.v1.keys)},

		{name: "kv get " + kv.small.size, calls: 3, needs: v2, do: cli("kv", "get", "kv2/small"), check: contains("= Data =")},
		{name: "kv get " + kv.large.size, calls: 2, needs: v2, do: cli("kv", "get", "kv2/large"), check: contains("= Data =")},
		{name: "kv get " + kv.large.size + " as JSON", calls: 2, needs: v2,
			do: cli("kv", "get", "-format=json", "kv2/large"), check: kv.v2.returned(kv.large)},
		{name: "kv put " + kv.large.size, calls: 2, needs: needs(kv.v2.mounted, large),
			do: cli("kv", "put", "kv2/new/$key", "@$dir/large.json"), check: kv.v2.stores("new/$key", kv.large)},

		{name: "token create", calls: 3, do: cli("token", "create", "-ttl=1h", "-format=json"), check: has(newToken)},
		{name: "login", calls: 2, needs: needs(userpass),
			do:    cli("login", "-no-store", "-format=json", "-method=userpass", "username=ann", "password=made-up-password"),
			check: has(newToken)},
		{name: "policy read", calls: 3, do: cli("policy", "read", "everything"), check: contains(everything)},
		{name: "secrets list", calls: 3, do: cli("secrets", "list"), check: contains("flush/")},
	})
}

// ownCommandJobs are those that OpenBao lacks.
func ownCommandJobs(z sizes) []job {
	leases, n := searched(z)
	template := &fixture{"template", writeFile("$dir/template", "token={{token}}\n")}

	jobs := own(onlyLeasehold, leaseEngine, []job{
		{name: "lease lookup", calls: 3, given: issueLease, do: cli("lease", "lookup", "$lease"), check: contains("$lease")},
		{name: "lease search, a page of " + number(min(n, 1000)), calls: 2, needs: needs(leases),
			do: cli("lease", "search", "-limit=1000", "names/many"), check: containsTimes("names/many/", min(n, 1000))},
		{name: "run", calls: 3, do: cli("run", "-lease=names/$id", "--", "printenv", "LEASE_ID"), check: contains("names/$id/")},
		{name: "lock", calls: 3, needs: needs(lockEngine),
			do: cli("lock", "mutexes/$id", "--", "printenv", "LOCK_NAME"), check: contains("mutexes/$id")},
	})
	return commands(append(jobs, job{name: "run -file", calls: 3, level: since0_10, needs: needs(template),
		do:    cli("run", "-lease=auth/token/create", "ttl=1h", "-file=$dir/$id=@$dir/template", "--", "cat", "$dir/$id"),
		check: contains("token=lhs.")}))
}
