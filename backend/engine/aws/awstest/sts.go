package awstest

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// MFACode is the valid code of every MFA device.
const MFACode = "314159"

func getCallerIdentity(c *call) (*element, *apiError) {
	return node("", text("Arn", c.caller.arn), text("UserId", c.caller.id), text("Account", c.account.id)), nil
}

// sessionName matches the names that STS accepts for a session. Those of federated users are limited to 32 characters.
var sessionName = regexp.MustCompile(`^[\w+=,.@-]{2,64}$`)

func assumeRole(c *call) (*element, *apiError) {
	arn, name := c.form.Get("RoleArn"), c.form.Get("RoleSessionName")

	// An unknown role and a wrong external ID get the same response.
	role, ok := c.view.roles[arn]
	if !ok || (role.ExternalID != "" && c.form.Get("ExternalId") != role.ExternalID) {
		return nil, errorf(http.StatusForbidden, "AccessDenied", "User: %s is not authorized to perform: sts:AssumeRole on resource: %s",
			c.caller.arn, arn)
	}
	if !sessionName.MatchString(name) {
		return nil, errorf(http.StatusBadRequest, "ValidationError", "the role session name is not valid")
	}

	longest := role.MaxSession
	if longest == 0 {
		longest = time.Hour
	}

	// A role that is assumed by another assumed role gets at most an hour.
	if seconds, _ := strconv.Atoi(c.form.Get("DurationSeconds")); strings.Contains(c.caller.arn, ":assumed-role/") && seconds > 3600 {
		return nil, errorf(http.StatusBadRequest, "ValidationError",
			"The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining")
	}

	// The ARN of the session is arn:aws:sts::ACCOUNT:assumed-role/ROLE/NAME.
	user := strings.Replace(strings.Replace(arn, ":role/", ":assumed-role/", 1), ":iam:", ":sts:", 1) + "/" + name
	t, failure := c.newSession(user, time.Hour, longest)
	if failure != nil {
		return nil, failure
	}
	return node("", t.element(), node("AssumedRoleUser", text("Arn", user), text("AssumedRoleId", c.newID("AROA")+":"+name))), nil
}

func getFederationToken(c *call) (*element, *apiError) {
	name := c.form.Get("Name")
	if !sessionName.MatchString(name) || len(name) > 32 {
		return nil, errorf(http.StatusBadRequest, "ValidationError", "the name is not valid")
	}

	arn := "arn:aws:sts::" + c.account.id + ":federated-user/" + name
	t, failure := c.newSession(arn, 12*time.Hour, 36*time.Hour)
	if failure != nil {
		return nil, failure
	}
	return node("", t.element(), node("FederatedUser", text("Arn", arn), text("FederatedUserId", c.account.id+":"+name))), nil
}

func getSessionToken(c *call) (*element, *apiError) {
	if c.form.Get("SerialNumber") != "" && c.form.Get("TokenCode") != MFACode {
		return nil, errorf(http.StatusForbidden, "AccessDenied", "MultiFactorAuthentication failed with invalid MFA one time pass code.")
	}

	t, failure := c.newSession(c.caller.arn, 12*time.Hour, 36*time.Hour)
	if failure != nil {
		return nil, failure
	}
	return node("", t.element()), nil
}

// newSession creates temporary credentials that act as arn, with the policies and tags of the call. They last as long as the call requests,
// which must be from 15 minutes up to longest. If it requests no duration, they last for usual.
func (c *call) newSession(arn string, usual, longest time.Duration) (*session, *apiError) {
	length := usual
	if text := c.form.Get("DurationSeconds"); text != "" {
		seconds, err := strconv.Atoi(text)
		length = time.Duration(seconds) * time.Second
		if err != nil || length < 15*time.Minute || length > longest {
			return nil, errorf(http.StatusBadRequest, "ValidationError",
				"The requested DurationSeconds exceeds the MaxSessionDuration set for this role.")
		}
	}

	policy := c.form.Get("Policy")
	if utf8.RuneCountInString(policy) > maxDocument {
		return nil, errorf(http.StatusBadRequest, "ValidationError",
			"Value at 'policy' failed to satisfy constraint: Member must have length less than or equal to %d", maxDocument)
	}
	if policy != "" {
		if failure := checkDocument(policy); failure != nil {
			return nil, failure
		}
	}

	// The IDs of temporary keys begin with ASIA instead of AKIA.
	key := c.newKey()
	key.ID = "ASIA" + key.ID[4:]
	t := &session{
		Key: key, token: rand.Text() + rand.Text() + rand.Text(), user: c.caller.user, userID: c.caller.id, arn: arn,
		ends: c.now.Add(length).Truncate(time.Second), policy: policy, tags: c.tags(),
	}
	for i := 1; c.form.Has(fmt.Sprintf("PolicyArns.member.%d.arn", i)); i++ {
		t.policyARNs = append(t.policyARNs, c.form.Get(fmt.Sprintf("PolicyArns.member.%d.arn", i)))
	}

	c.account.sessions[key.ID] = t
	return t, nil
}

// element returns the credentials as the XML element of a response.
func (t *session) element() *element {
	return node("Credentials", text("AccessKeyId", t.ID), text("SecretAccessKey", t.Secret), text("SessionToken", t.token),
		date("Expiration", t.ends))
}
