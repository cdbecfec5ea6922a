package main

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/policy"
)

// rules returns the text of a policy. Each argument is a path and its capabilities, separated by spaces.
func rules(lines ...string) (text string) {
	for _, line := range lines {
		words := strings.Fields(line)
		text += fmt.Sprintf("path %q { capabilities = [\"%s\"] }\n", words[0], strings.Join(words[1:], `", "`))
	}
	return text
}

// openBaoDefault has the rules of OpenBao's initial default policy.
var openBaoDefault = rules("auth/token/lookup-self read", "auth/token/renew-self update", "auth/token/revoke-self update",
	"sys/capabilities-self update", "identity/entity/id/{{identity.entity.id}} read", "identity/entity/name/{{identity.entity.name}} read",
	"sys/internal/ui/resultant-acl read", "sys/leases/renew update",
	"sys/leases/lookup update", "cubbyhole/* create read update delete list",
	"sys/wrapping/wrap update", "sys/wrapping/lookup update", "sys/wrapping/unwrap update", "sys/tools/hash update",
	"sys/tools/hash/* update", "identity/oidc/provider/+/authorize read update")

// setPolicy gives the server a policy, with the fields that the recorded one has in each.
func (b *openBao) setPolicy(name, text string) {
	b.set("GET sys/policies/acl/" + name + ` {"allow_slashes_in_identity_templates":false,"allow_wildcards_in_identity_templates":false,` +
		policyBody(text)[1:])
}

// setPolicies gives the server these policies, and for each an AppRole of the same name.
func (b *openBao) setPolicies(texts map[string]string) {
	var names []string
	for name, text := range texts {
		names = append(names, `"`+name+`"`)
		b.setPolicy(name, text)
		b.set(fmt.Sprintf(`GET auth/approle/role/%[1]s {"token_policies":[%[1]q]}`, name))
	}
	b.set(fmt.Sprintf("LIST sys/policies/acl {\"keys\":[%[1]s]}\nLIST auth/approle/role {\"keys\":[%[1]s]}", strings.Join(names, ",")))
}

func (r *imported) warnsNotOf(policies ...string) {
	r.t.Helper()
	for _, item := range r.Items {
		for _, name := range policies {
			if item.Path == "sys/policies/acl/"+name && item.Warnings != nil {
				r.t.Errorf("%s: got the warnings %q", name, item.Warnings)
			}
		}
	}
}

// documentedDrainPolicy returns the rights that the manual gives for -drain.
func documentedDrainPolicy(t *testing.T) string {
	page, err := os.ReadFile("../../docs/operate/moving.md")
	block := regexp.MustCompile("(?s)```hcl\n(.*?)```").FindSubmatch(page)
	if err != nil {
		t.Fatalf("read the manual: %v", err)
	}
	if block == nil {
		t.Fatal("docs/operate/moving.md has no hcl block, want the policy")
	}
	return string(block[1])
}

func TestPlanWarnsOfPoliciesThatGrantMoreHere(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET team/sys/mounts {"cloud/":{"type":"aws"}}`)
	old.setPolicies(map[string]string{
		"default": openBaoDefault,
		"folder":  rules("kv1/* read list", "kv1/shop read"),
		"plus":    rules("kv1/shop read", "kv1/shop/+ read list"),
		"lists":   rules("kv1/* list"),
		"reads":   rules("kv1/pay read"),
		"leases":  rules("sys/leases/lookup/* list sudo"),
		"drain":   documentedDrainPolicy(t),
		"queues":  rules("rabbitmq/roles/* create"),
		"queues2": rules("rabbitmq/roles/* create"),
		"cloud":   rules("team/+/sts/deploy create"),
		"certs":   rules("auth/cert/certs/* create"),
		"tokens":  rules("auth/token/roles/* update"),
		"makers":  rules("auth/token/roles/* create"),
		"merged":  rules("rabbitmq/* create", "rabbitmq/* update", "database/roles/* create"),
		"no-list": rules("secret/* read list", "secret/data/shop read", "auth/* list"),
	})
	old.set(`GET auth/approle/role/reads {"token_policies":["reads","lists"]}`)

	plan := runImport(old.side, here, 0, "-apply")
	plan.says(`sys/policies/acl/folder | (created) | LIST of kv1/shop/
		sys/policies/acl/plus | LIST of kv1/shop/
		sys/policies/acl/lists | together with the reads policy | LIST of kv1/pay/
		sys/policies/acl/reads | LIST of kv1/pay/
		sys/policies/acl/leases | together with the default policy | LIST of sys/leases/lookup/
		sys/policies/acl/queues | create without update | rabbitmq/roles/*
		sys/policies/acl/cloud | create without update | team/cloud/sts/deploy
		sys/policies/acl/certs | create without update | auth/cert/certs/*
		sys/policies/acl/tokens | update without create | auth/token/roles/*
		auth/approle/role/makers | partly | creating auth/token/roles/* without update`)
	plan.warnsNotOf("default", "drain", "makers", "merged", "no-list")
	if table := runImport(old.side, here.readOnly(), 0, "-format=table").stderr; !strings.Contains(table, "acl/queues2: it grants more") {
		t.Errorf("two policies with the same warning: got\n%s\nwant both named", table)
	}

	// The warnings are true of this server.
	token := here.write(`auth/token/create {"policies":["queues","tokens"]}`).Auth.ClientToken
	(&side{t, here.address, token}).write(`rabbitmq/roles/new {"tags":"management"}
		auth/token/roles/new {"orphan":true}`)
	runImport(here, startSide(t), 0).warnsNotOf("folder", "queues", "tokens")
}

func TestDrainWithTheDocumentedRights(t *testing.T) {
	old := startSide(t)
	token := old.write("demo/x {}\nsys/policies/acl/drain " + policyBody(documentedDrainPolicy(t)) + `
		auth/token/create {"policies":["drain"]}`).Auth.ClientToken
	if got := runImport(&side{t, old.address, token}, old, 0, "-drain").stdout; !strings.Contains(got, `"demo/"`) {
		t.Errorf("got %s, want a lease of demo/", got)
	}
}

func TestPlanSaysWhatIsLostWithDefault(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	policies := map[string]string{"default": openBaoDefault, "app": rules("kv1/app read"), "wide": rules("kv1/* read")}
	old.setPolicies(policies)
	plan := runImport(old.side, here.readOnly(), 0)
	plan.says("sys/policies/acl/default | same\nauth/approle/role/app | {yes")
	plan.warnsNotOf("default")

	added := rules("kv1/common/* read", "transit/encrypt/all update")
	policies["default"] += added
	old.setPolicies(policies)
	old.set(`GET auth/approle/role/default {"token_no_default_policy":true}`)
	plan = runImport(old.side, here.readOnly(), 0)
	plan.says(`sys/policies/acl/default | differs | kv1/common/*
		auth/approle/role/app | {partly | lose the rule for kv1/common/*
		auth/approle/role/default | {yes`)
	for _, item := range plan.Items {
		if item.Path == "auth/approle/role/wide" && strings.Contains(item.Callers.Reason, "kv1/common") {
			t.Errorf("a role that grants the path itself: got %q", item.Callers.Reason)
		}
	}

	byHand := policy.Default + added
	here.write("sys/policies/acl/default " + policyBody(byHand))
	runImport(old.side, here.readOnly(), 0).
		says("sys/policies/acl/default | same\nauth/approle/role/app | {partly not available here: transit/ [")
	here.write("sys/policies/acl/default " + policyBody(byHand+rules("kv1/app deny")))
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/default | differs\nauth/approle/role/app | here restricts kv1/app")
}

func TestRolesThatCoverARuleOfDefaultOnlyInPart(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{
		"default": openBaoDefault + rules("kv1/common/* read"),
		"shallow": rules("kv1/+/+ read"),
		"gap":     rules("kv1/+/+ read", "kv1/+/+/+/* read"),
		"hole":    rules("kv1/+/+ read", "kv1/+/+/* read", "kv1/+/tls/* deny"),
		"bounded": `path "kv1/*" { capabilities = ["read"]` + "\n" + `denied_parameters = { "version" = [] } }`,
		"whole":   rules("kv1/+/+ read", "kv1/+/+/* read"),
		"denied":  rules("kv1/* read", "kv1/common/root deny"),
	})
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/shallow | {partly | lose the rule for kv1/common/*
		auth/approle/role/gap | {partly
		auth/approle/role/bounded | {partly
		auth/approle/role/hole | {partly
		auth/approle/role/whole | {partly
		auth/approle/role/denied | {yes`)

	old.setPolicies(map[string]string{"default": openBaoDefault + rules("kv1/+/+ read"), "app": rules("kv1/app read")})
	here.write("sys/policies/acl/default " + policyBody(policy.Default+rules("kv1/common/* read")))
	runImport(old.side, here.readOnly(), 0).says("auth/approle/role/app | withheld | grants more than the old one at kv1/common/*")
}

func TestTemplatesWithoutAValueLimitWiderRules(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	home := func(accessor string) string {
		return "kv1/{{identity.entity.aliases." + accessor + ".name}}/* read update"
	}
	homes := rules(home("auth_approle_87e25bcc"), home("auth_userpass_72b61a6a"))
	old.setPolicies(map[string]string{
		"lists": rules("kv1/* read list") + homes,
		"reads": rules("kv1/* read") + homes,
		"stale": rules("kv1/* read list", home("auth_jwt_00000000")),
	})
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/lists | {partly | limits the rule for kv1/*
		auth/approle/role/stale | {partly | limits the rule for kv1/*
		auth/approle/role/reads | {yes`)
}

func TestPlanSaysWhichTemplatesLoseTheirValue(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	const own, other = "auth_approle_87e25bcc", "auth_userpass_72b61a6a"
	home := func(accessor string) string { return "kv1/{{identity.entity.aliases." + accessor + ".name}}/* read" }
	old.setPolicies(map[string]string{"own": rules(home(own)), "other": rules(home(other)), "both": rules(home(own), home(other))})
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/own | {yes
		auth/approle/role/other | {partly | kv1/{{identity.entity.aliases.` + other + `.name}}/* gets no value from auth/userpass/
		auth/approle/role/both | {yes`)
	old.set(`LIST identity/entity/id {"keys":["e"]}
		GET identity/entity/id/e {"id":"e","aliases":[{"mount_accessor":"` + own + `"},{"mount_accessor":"` + other + `"}]}`)
	runImport(old.side, here.readOnly(), 0).says("auth/approle/role/both | {partly")
}

func TestImportReadsIdentitiesByID(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`LIST identity/group/name {"keys":["/staff"]}
		LIST identity/group/id {"keys":["g"]}
		GET identity/group/id/g {"id":"g","name":"/staff","policies":["pods"],"member_entity_ids":["e"]}
		LIST identity/entity/name {"keys":["/ann"]}
		LIST identity/entity/id {"keys":["e"]}
		GET identity/entity/id/e {"id":"e","name":"/ann","aliases":[{"name":"operator","mount_accessor":"auth_userpass_72b61a6a"}]}`)
	cleaning := old.behind(func(w http.ResponseWriter, r *http.Request) bool {
		clean := strings.ReplaceAll(r.URL.Path, "//", "/")
		if clean != r.URL.Path {
			http.Redirect(w, r, clean, http.StatusTemporaryRedirect)
		}
		return clean != r.URL.Path
	})
	runImport(cleaning, here.readOnly(), 0).says(`auth/kubernetes/role/pods | login role: new
		auth/userpass/users/operator | /ann would lose the policy pods from group /staff`)

	// A token that may read only names cannot reach this group, which may have a deny.
	old.set(`LIST identity/group/name {"keys":["staff/"]}`)
	byName := old.behind(func(w http.ResponseWriter, r *http.Request) bool {
		return refuse(w, r, "identity/group/id", http.StatusForbidden)
	})
	runImport(byName, here.readOnly(), 2).says(`identity/group/name/ | failed | staff/ can be read only by its ID
		auth/kubernetes/role/pods | withheld`)
}

func TestPlanWarnsOfListsAtTheTopOfMounts(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	policies, want := map[string]string{"default": openBaoDefault}, ""
	for i, folder := range []string{"kv1", "secret/metadata", "secret/metadata/a", "database/roles", "auth/token/roles",
		"auth/token/accessors", "sys/policies/acl", "sys/policy", "auth/approle/role/x/secret-id", "sys/leases/lookup/database",
		"team/kv", "team/sys/policies/acl", "sys/namespaces"} {
		policies[fmt.Sprint("p", i)] = rules("* list sudo", folder+" read")
		want += fmt.Sprintf("sys/policies/acl/p%d | LIST of %s/\n", i, folder)
	}
	old.setPolicies(policies)
	runImport(old.side, here.readOnly(), 0).says(want)
}

func TestCallersMoveOnlyPartlyInDoubt(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	const alias = "{{identity.entity.aliases." + oldAppRole
	old.setPolicies(map[string]string{"app": rules("kv1/app read"), "shop": rules("database/creds/app-shop read"),
		"open": homeRule(oldAppRole, "read"), "team": "", "named": rules(alias + ".name}}/keys/a read")})
	old.set("GET sys/policies/acl/team " + policyBody(rules("kv1/"+alias+".metadata.team}} read"))) // as a server that takes any value
	old.set(`GET auth/approle/role/open {"token_policies":["open"],"bind_secret_id":false,"token_bound_cidrs":["127.0.0.1/32"]}`)
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/app | {yes
		auth/approle/role/shop | {yes
		auth/approle/role/open | {partly | without bind_secret_id
		auth/approle/role/team | {partly | contains /
		auth/approle/role/named | {partly not available here: transit/`)
	runImport(refusingAt(old.side, "team/sys/mounts"), here.readOnly(), 2).
		says("auth/approle/role/app | {partly | team/sys/mounts could not be read")
	for _, path := range []string{"database/roles", "database/config/main"} {
		runImport(refusingAt(old.side, path), here.readOnly(), 2).says("auth/approle/role/shop | {partly not available here: database/")
	}
	runImport(old.side, refusingAt(here, "auth/approle/role/app"), 2, "-apply").says("auth/approle/role/app | (failed) | {no")

	here.write(`auth/approle/role/app {"token_policies":["shop"]}`)
	runImport(old.side, here.readOnly(), 0).says("auth/approle/role/app | differs | {partly the role differs here in token_policies")
}

func TestPlanWarnsOfListsThatSudoAllows(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault,
		"audit":  rules("auth/* read list", "auth/+/accessors list sudo"),
		"leases": rules("sys/* list", "sys/leases/lookup/+/creds list sudo"),
		"plain":  rules("kv1/* read list", "kv1/+/keys list sudo")})
	got := runImport(old.side, here, 0, "-apply")
	got.says("sys/policies/acl/audit | grants more | LIST of auth/*/accessors/\nsys/policies/acl/leases | grants more")
	got.warnsNotOf("plain")
	token := here.write(`auth/token/create {"policies":["audit"]}`).Auth.ClientToken
	(&side{t, here.address, token}).has("auth/token/accessors?list=true", `"keys"`)
}

func TestImportSaysThatATokenRoleLosesATemplateValue(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	const own, other = "auth_approle_87e25bcc", "auth_userpass_72b61a6a"
	old.setPolicies(map[string]string{"default": openBaoDefault, "maker": rules("auth/token/create/job update"),
		"home": rules("kv1/{{identity.entity.aliases." + other + ".name}}/* read")})
	old.set(`LIST auth/token/roles {"keys":["job"]}
		GET auth/token/roles/job {"allowed_policies":["home"]}
		LIST identity/entity/id {"keys":["e"]}
		GET identity/entity/id/e {"id":"e","aliases":[{"mount_accessor":"` + other + `"}]}`)
	runImport(old.side, here.readOnly(), 0).says("auth/token/roles/job | {yes")
	old.set(`GET identity/entity/id/e {"id":"e","aliases":[{"mount_accessor":"` + own + `"},{"mount_accessor":"` + other + `"}]}`)
	runImport(old.side, here.readOnly(), 0).says(`auth/approle/role/home | {partly
		auth/token/roles/job | {partly | gets no value from auth/userpass/`)
}

func TestImportWarnsOfAListThatTwoAllowedPoliciesGain(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.setPolicies(map[string]string{"default": openBaoDefault, "lists": rules("kv1/* list"), "reads": rules("kv1/pay read"),
		"admin": rules("kv1/pay/ list")})
	old.set(`LIST auth/token/roles {"keys":["job"]}
		GET auth/token/roles/job {"allowed_policies":["lists","reads","admin"]}`)
	runImport(old.side, here.readOnly(), 0).says("sys/policies/acl/lists | LIST of kv1/pay/")
}
