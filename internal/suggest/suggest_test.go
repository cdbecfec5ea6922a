package suggest_test

import (
	"os/exec"
	"testing"

	"github.com/leasehold/leasehold/internal/suggest"
)

func TestInNamespace(t *testing.T) {
	for _, c := range []struct{ name, text, namespace, want string }{
		{"the root namespace needs no flag", "run leasehold lease retry", "", "run leasehold lease retry"},
		{"the flag follows a subcommand", "leasehold lease retry -mount=db", "shop/", "leasehold lease retry -namespace=shop -mount=db"},
		{"the flag precedes an argument", "leasehold list db/roles", "shop/eu/", "leasehold list -namespace=shop/eu db/roles"},
		{"the flag precedes a program", "leasehold run -- psql", "shop", "leasehold run -namespace=shop -- psql"},
		{"every command gets it", `"leasehold secrets list" and 'leasehold auth list'`, "shop",
			`"leasehold secrets list -namespace=shop" and 'leasehold auth list -namespace=shop'`},
		{"a command keeps its own namespace", "leasehold lease search -namespace=shop/eu db", "shop",
			"leasehold lease search -namespace=shop/eu db"},
		{"the cluster is in the root namespace", "leasehold operator members", "shop", "leasehold operator members -namespace=root"},
		{"a token may come from above", "leasehold token lookup", "shop", "leasehold token lookup"},
		{"the error of a driver stays", "connect to `user=leasehold database=app`", "shop", "connect to `user=leasehold database=app`"},
		{"the name of an account stays", "role leasehold read-only: leasehold list=", "shop", "role leasehold read-only: leasehold list="},
		{"other words stay", "the account leasehold reads nothing", "shop", "the account leasehold reads nothing"},
	} {
		if got := suggest.InNamespace(c.text, c.namespace); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAShellReadsAWordAsItWasGiven(t *testing.T) {
	for _, text := range []string{"db/creds/app", "", "two words", "it's", "$HOME", "a;b", "*", "`true`"} {
		got, err := exec.Command("sh", "-c", "printf %s "+suggest.Word(text)).Output()
		if err != nil || string(got) != text {
			t.Errorf("%q: got %q, %v, want it unchanged", text, got, err)
		}
	}
}
