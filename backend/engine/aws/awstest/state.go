package awstest

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// account is one version of the whole state. The users and groups in it are replaced and never changed, so that older versions stay valid.
type account struct {
	id       string
	users    map[string]*user    // the users, by lower-case name
	groups   map[string]*group   // the groups, by name
	roles    map[string]Role     // the roles, by ARN
	sessions map[string]*session // the temporary credentials, by the ID of their key
}

// user is an IAM user.
type user struct {
	account        string // the ID of its account
	name, path, id string
	created        time.Time
	boundary       string // the ARN of its permissions boundary; empty for none
	tags           map[string]string

	keys     []accessKey
	attached []string            // the ARNs of its managed policies
	inline   map[string]string   // the documents of its inline policies, by name
	groups   []string            // the names of its groups
	password bool                // it has a login profile
	extras   map[string][]string // the IDs of its devices, certificates and so on, by the action that lists them
}

// accessKey is a permanent key of a user.
type accessKey struct {
	Key
	created  time.Time
	inactive bool
}

// group is an IAM group. Its members are stored in user.groups.
type group struct {
	account  string // the ID of its account
	name, id string
	created  time.Time
	attached []string          // the ARNs of its managed policies
	inline   map[string]string // the documents of its inline policies, by name
}

// Role is a role that can be assumed.
type Role struct {
	ARN        string
	ExternalID string        // the external ID that a call must have; empty if none is needed
	MaxSession time.Duration // the longest session; 0 for an hour
}

// session is a set of temporary credentials.
type session struct {
	Key
	token        string // the session token
	user, userID string // the name and the ID of the IAM user that requested it
	arn          string // the ARN under which it acts
	ends         time.Time

	policy     string   // the inline session policy
	policyARNs []string // the managed session policies
	tags       map[string]string
}

func newAccount(id string) *account {
	return &account{
		id: id, users: map[string]*user{}, groups: map[string]*group{}, roles: map[string]Role{}, sessions: map[string]*session{},
	}
}

// clone returns a new version of the account, which shares the users, groups and sessions with this one.
func (a *account) clone() *account {
	return &account{a.id, maps.Clone(a.users), maps.Clone(a.groups), maps.Clone(a.roles), maps.Clone(a.sessions)}
}

// put adds a user, or replaces the one with its name.
func (a *account) put(u *user) { a.users[strings.ToLower(u.name)] = u }

func (u *user) arn() string { return "arn:aws:iam::" + u.account + ":user" + u.path + u.name }

// clone returns a copy of the user that can be changed without effect on the original.
func (u *user) clone() *user {
	c := *u
	c.tags, c.inline = maps.Clone(u.tags), maps.Clone(u.inline)
	c.keys, c.attached, c.groups = slices.Clone(u.keys), slices.Clone(u.attached), slices.Clone(u.groups)
	c.extras = map[string][]string{}
	for kind, list := range u.extras {
		c.extras[kind] = slices.Clone(list)
	}
	return &c
}

// AddGroup adds a group with inline and attached policies.
func (s *Server) AddGroup(name string, inline map[string]string, attached ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.account = s.account.clone()
	s.account.groups[name] = &group{
		account: s.account.id, name: name, id: s.newID("AGPA"), created: s.now(), inline: inline, attached: attached,
	}
}

// AddRole adds a role that can be assumed.
func (s *Server) AddRole(r Role) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.account = s.account.clone()
	s.account.roles[r.ARN] = r
}

// AddUser adds a user with a key, without an API call.
func (s *Server) AddUser(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.account = s.account.clone()
	s.account.put(&user{account: s.account.id, name: name, path: "/", id: s.newID("AIDA"), created: s.now(),
		keys: []accessKey{{Key: s.newKey(), created: s.now()}}})
}

// Clutter gives a user the objects that the creation of a lease never gives: a password, devices, certificates and keys for other services.
func (s *Server) Clutter(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.account = s.account.clone()
	if u := s.account.users[strings.ToLower(name)]; u != nil {
		u = u.clone()
		u.password = true
		for kind := range extraKinds {
			u.extras[kind] = []string{s.newID("X") + "A", s.newID("X") + "B"}
		}
		s.account.put(u)
	}
}

// User describes a user with its keys and permissions.
type User struct {
	Name, Path, Boundary string
	Tags                 map[string]string
	Keys                 []Key
	Attached, Groups     []string
	Inline               map[string]string
}

// Users returns all users but the operator, sorted by name, without any lag.
func (s *Server) Users() []User {
	s.mu.Lock()
	defer s.mu.Unlock()

	var list []User
	for _, name := range slices.Sorted(maps.Keys(s.account.users)) {
		if u := s.account.users[name]; u.name != Operator {
			list = append(list, s.show(u))
		}
	}
	return list
}

// User returns one user, without any lag; the zero value if it does not exist.
func (s *Server) User(name string) User {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u := s.account.users[strings.ToLower(name)]; u != nil {
		return s.show(u)
	}
	return User{}
}

// OperatorKeys returns the operator's keys.
func (s *Server) OperatorKeys() []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.show(s.account.users[Operator]).Keys
}

// show returns a description of a user that shares no memory with it.
func (s *Server) show(u *user) User {
	out := User{Name: u.name, Path: u.path, Boundary: u.boundary, Tags: maps.Clone(u.tags), Inline: maps.Clone(u.inline),
		Attached: slices.Clone(u.attached), Groups: slices.Clone(u.groups)}
	for _, key := range u.keys {
		out.Keys = append(out.Keys, key.Key)
	}
	return out
}

// Session is a set of temporary credentials that was issued.
type Session struct {
	Key        Key
	Token, ARN string
	Ends       time.Time
	Policy     string
	PolicyARNs []string
	Tags       map[string]string
}

// Sessions returns all temporary credentials that were issued, sorted by ARN.
func (s *Server) Sessions() []Session {
	s.mu.Lock()
	defer s.mu.Unlock()

	var list []Session
	for _, t := range s.account.sessions {
		list = append(list, Session{t.Key, t.token, t.arn, t.ends, t.policy, t.policyARNs, t.tags})
	}

	slices.SortFunc(list, func(a, b Session) int { return strings.Compare(a.ARN, b.ARN) })
	return list
}

// find returns the user that a call names, or else the caller. It returns an error if the call cannot see that user, or may not manage it.
func (c *call) find() (*user, *apiError) {
	name := c.form.Get("UserName")
	if name == "" {
		name = c.caller.user
	}

	// A new user is unknown until Lags.Users has passed.
	u := c.view.users[strings.ToLower(name)]
	switch unknown := u == nil || (u.name != Operator && c.now.Sub(u.created) < c.lags.Users); {
	// An unknown user has no path, so a policy for one path denies the call.
	case unknown && c.userPath != "":
		return nil, c.denied("user " + name)
	case unknown:
		return nil, errorf(http.StatusNotFound, "NoSuchEntity", "The user with name %s cannot be found.", name)
	case u.name != Operator && !strings.HasPrefix(u.path, c.userPath):
		return nil, c.denied(u.arn())
	}
	return u, nil
}

// checkAllowed returns an error if Forbid has named this policy ARN or group.
func (c *call) checkAllowed(name string) *apiError {
	if slices.Contains(c.forbidden, name) {
		return c.denied(name)
	}
	return nil
}

// denied returns the error for a resource that the caller's policy does not cover.
func (c *call) denied(resource string) *apiError {
	return errorf(http.StatusForbidden, "AccessDenied", "User: %s is not authorized to perform: iam:%s on resource: %s",
		c.caller.arn, c.action, resource)
}

// edit returns the user that a call names, ready to be changed: it puts a copy into the account in its place.
func (c *call) edit() (*user, *apiError) {
	u, failure := c.find()
	if failure != nil {
		return nil, failure
	}

	u = u.clone()
	c.account.put(u)
	return u, nil
}

// AddOperatorKey adds another key for the operator, as a person could.
func (s *Server) AddOperatorKey() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.account = s.account.clone()
	u := s.account.users[Operator].clone()
	u.keys = append(u.keys, accessKey{Key: s.newKey(), created: s.now()})
	s.account.put(u)
}

// DropOperatorKey deletes one of the operator's keys, as a person may.
func (s *Server) DropOperatorKey(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.account = s.account.clone()
	u := s.account.users[Operator].clone()
	u.keys = slices.DeleteFunc(u.keys, func(k accessKey) bool { return k.ID == id })
	s.account.put(u)
}
