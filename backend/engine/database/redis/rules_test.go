package redis_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/redis"
)

func TestRules(t *testing.T) {
	for text, want := range map[string]string{
		`["~app:*", "+@read", "&news:*"]`: "",
		"WyJ+YSIsIitnZXQiXQ==":            "", // ["~a","+get"]
		"~app:* +@read\n":                 "",
		`["(+get ~a:*)", "%R~b:*"]`:       "",
		`["+@all", "-@admin"]`:            "",
		`["+acl|whoami", "+config|get"]`:  "",

		`["+@all"]`:                  "allow config|set",
		`["+@all", "+config|set"]`:   "",
		`["allcommands", "-config"]`: "",
		`["(+@admin)", "-@all"]`:     "allow config|set",
		`["+@admin", "(-@all ~a)"]`:  "allow config|set",
		`["~men's:*"]`:               "has a quote",
		`["(+get &\"a\")"]`:          "has a quote",
		`["~a", "NoPass"]`:           "rule 2 (nopass) changes how the user logs in",
		`["~a reset"]`:               "(reset) changes",
		`["nopass\u0000x"]`:          "control character",
		`[">secret"]`:                "changes the user's passwords",
		`["#00"]`:                    "changes the user's passwords",
		`["~{{name}}:*"]`:            "placeholder",
		`["(+get"]`:                  "no closing parenthesis",
		`['~a']`:                     "not a JSON list",
		"CREATE ROLE a":              `("CREATE") is not an ACL rule`,
		strings.Repeat("+get ", 513): "at most 512",
	} {
		rules, err := redis.ParseRules([]string{text})
		got := strings.Join(rules.Warnings(), "")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%.40s: got %q, want %q", text, got, want)
		}
		if strings.Contains(got, "secret") {
			t.Errorf("%.40s: got %q, which shows the secret", text, got)
		}
	}
}
