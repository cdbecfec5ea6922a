package docs

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// alternativePages are groups of pages that may create the same thing, because a reader follows only one of them on a cluster.
var alternativePages = map[string][]string{
	// Each of these is a way to a first database user.
	"mount postgresql": {"README.md", "docs/start/tutorial.md", "docs/start/compose.md", "docs/engines/postgresql.md"},
	// Both show the same failover of the compose cluster.
	"mount cron": {"README.md", "docs/start/compose.md"},
	// Both enable it only if it is not enabled yet.
	"auth method approle": {"docs/use/approle.md", "docs/use/services.md"},
}

var (
	// creatingCommand matches a command that enables a mount or writes a policy, and its arguments.
	creatingCommand = regexp.MustCompile(`leasehold (secrets enable|auth enable|policy write) ([^\n|;#]*)`)
	// creatingCall matches the same over HTTP.
	creatingCall = regexp.MustCompile(`sys/(mounts|auth|policies/acl)/([\w-]+) -d`)

	kindOfCreation = map[string]string{
		"secrets enable": "mount", "mounts": "mount",
		"auth enable": "auth method", "auth": "auth method",
		"policy write": "policy", "policies/acl": "policy",
	}
)

// created returns the mounts, auth methods and policies that a script creates, such as "mount locks" or "policy payments/admin".
func created(script string) (names []string) {
	script = strings.ReplaceAll(script, "\\\n", " ")
	for _, m := range creatingCommand.FindAllStringSubmatch(script, -1) {
		names = append(names, kindOfCreation[m[1]]+" "+createdName(strings.Fields(m[2])))
	}
	for _, m := range creatingCall.FindAllStringSubmatch(script, -1) {
		names = append(names, kindOfCreation[m[1]]+" "+m[2])
	}
	return names
}

// createdName returns the value of -path, or else the first argument that is no flag, after the namespace if there is one.
func createdName(arguments []string) string {
	var namespace, name string
	for _, argument := range arguments {
		switch flag, value, _ := strings.Cut(argument, "="); {
		case flag == "-namespace" || flag == "-ns":
			namespace = value + "/"
		case flag == "-path":
			name = strings.TrimSuffix(value, "/")
		case name == "" && !strings.HasPrefix(argument, "-"):
			name = argument
		}
	}
	return namespace + name
}

// TestPagesCanBeFollowedOnOneCluster: a second mount at a path is refused, and a second policy of a name silently replaces the first.
func TestPagesCanBeFollowedOnOneCluster(t *testing.T) {
	creators := make(map[string][]string)
	for _, d := range documents(t) {
		inManual := strings.HasPrefix(d.name, "docs/") && !strings.HasPrefix(d.name, "docs/internals/")
		if !inManual && d.name != "README.md" {
			continue
		}
		for _, b := range d.allBlocks(t) {
			if b.kind == "output" {
				continue
			}
			for _, name := range created(b.commands()) {
				if !slices.Contains(creators[name], d.name) {
					creators[name] = append(creators[name], d.name)
				}
			}
		}
	}
	if len(creators) < 20 {
		t.Errorf("the pages create %d mounts, auth methods and policies, want at least 20", len(creators))
	}

	for _, name := range slices.Sorted(maps.Keys(creators)) {
		pages := creators[name]
		unlisted := slices.ContainsFunc(pages, func(page string) bool { return !slices.Contains(alternativePages[name], page) })
		if len(pages) > 1 && unlisted {
			t.Errorf("%q all create the %s: give each page its own name, or let one link to the other", pages, name)
		}
	}
}

func TestWhatAScriptCreatesIsFound(t *testing.T) {
	for script, want := range map[string][]string{
		"leasehold auth enable -max-lease-ttl=2160h approle":             {"auth method approle"},
		"leasehold secrets enable \\\n  -path=locks/ lock":               {"mount locks"},
		"echo '' | leasehold policy write -namespace=payments admin -":   {"policy payments/admin"},
		`curl $VAULT_ADDR/v1/sys/mounts/hooks -d '{"type": "webhook"}'`:  {"mount hooks"},
		`api sys/mounts/hooks/tune -d '{}'; leasehold auth disable cert`: nil,
	} {
		if got := created(script); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}
