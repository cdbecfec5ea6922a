package importer

import (
	"context"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// secretState lists the fields of a secret's metadata that are not settings.
var secretState = []string{"versions", "current_version", "oldest_version", "created_time", "updated_time", "current_metadata_version",
	"created_by", "last_updated_by"}

// maxFilled is the number of dropped versions from which a secret's versions are renumbered. To keep their numbers, each dropped version
// has to be written empty and destroyed here, which is called filling it.
const maxFilled = 1000

// secret is a key of a kv engine of version 2. Its versions are written in order, so that they keep their numbers. One that the old
// server cannot show is written empty, and destroyed.
type secret struct {
	*tree
	key        string
	old, here  values // the secret's metadata at each server
	offset     int    // a version's number at the old server, minus that here
	end        int    // the number of the latest version here, once the versions are written
	expendable int    // versions here up to this number may be dropped by the write, as they were at the old server
	halfFilled bool   // the latest version here was written empty, and is still to be destroyed
}

// compareSecret is the copier for a kv engine of version 2. A secret whose copy was interrupted counts as new.
func (t *tree) compareSecret(ctx context.Context, key string) (Status, func() error, error) {
	old, here, err := t.both(ctx, "metadata/"+key)
	if old == nil || err != nil {
		return "", nil, err
	}

	s := &secret{tree: t, key: key, old: old, here: here, end: here.number("current_version")}
	if oldest := old.number("oldest_version"); oldest > maxFilled {
		s.offset = oldest - 1
		s.remark(key, fmt.Sprintf("these secrets have at least %d dropped versions, so their versions are renumbered", maxFilled))
	}

	// The settings are compared first, and the versions after them.
	table := t.mount.fields("metadata/" + key)
	want, unknown := known(table, old)
	have, _ := known(table, here)
	unfinished := s.unfinished()
	changed := differences(table, want, have, nil)

	status, versions, err := s.compareVersions(ctx)
	s.remarkOnSettings(unknown)

	// A version that is destroyed only at the old server is a difference too, although no write removes it.
	switch {
	case err != nil, status == New:
	case s.offset > 0 && status == Differs:
		// The offset grows with each write at the old server, so the numbers of the versions no longer line up.
		s.remark(key, "these secrets are renumbered and have changed since they were copied, so versions that are destroyed at the old "+
			`server may still be readable here; remove them with "kv metadata delete" and import them again`)
	case s.remarkOnDestroyed():
		status = Differs
	}

	// A secret that still has the mark of an unfinished copy needs a write even if all its versions are here: its settings come last.
	switch {
	case err != nil:
		return "", nil, err
	case unfinished:
		if status == Same {
			status = New
		}
	case changed != nil && here != nil:
		status = Differs
	case versions == nil:
		return status, nil, nil
	}

	if versions != nil && (status == New || t.options.Overwrite) {
		s.remarkOnEnds()
	}

	// Only the plan checks the limits. During Apply, the new server makes the same checks on the write.
	if !t.applied {
		err = s.checkLimits(ctx)
	}

	// The write needs a raised limit and the mark if it could drop versions or has to fill some, or if it continues such a copy.
	return status, func() error {
		settings := request(table, want, have)
		if unfinished || (versions != nil && (s.exceedsLimit() || s.mayFill())) {
			return s.withRaisedLimit(ctx, settings, versions)
		}

		// A new secret without versions consists only of its metadata, so that is written even if no setting differs.
		if changed != nil || (here == nil && !old.has("current_version")) {
			if err := t.put(ctx, "metadata/"+key, settings); err != nil {
				return err
			}
		}

		if versions == nil {
			return nil
		}
		return versions(ctx)
	}, err
}

// remarkOnSettings names a secret whose settings do not work here as at the old server. unknown are the fields of its metadata that this
// server does not have.
func (s *secret) remarkOnSettings(unknown []string) {
	unknown = slices.DeleteFunc(unknown, func(name string) bool { return slices.Contains(secretState, name) })
	if len(unknown) > 0 {
		s.remark(s.key, strings.Join(unknown, ", ")+" does not exist here, and is neither copied nor compared for these secrets")
	}
	if s.exceedsLimit() {
		s.remark(s.key, "these secrets have more versions than max_versions allows here; all are copied, but the next write drops the "+
			"oldest, unless you raise it")
	}
}

// remarkOnEnds names a secret whose copy gains or loses a scheduled deletion. That is not copied: a version gets its time of deletion from
// the delete_version_after that applies here.
func (s *secret) remarkOnEnds() {
	// A setting of the engine or of the secret limits the versions, but a negative one of the engine turns deletion off.
	limited := s.deleteAfter > 0 || (s.deleteAfter == 0 && s.old.duration("delete_version_after") > 0)
	last := s.old.number("current_version")
	for _, n := range versionNumbers(s.old) {
		switch about := s.old.object("versions").object(strconv.Itoa(n)); {
		case about.has("destroyed"):
		case limited && n == last && !about.has("deletion_time"):
			s.remark(s.key, "these secrets have no end at the old server, so delete_version_after deletes them only here; to keep them, "+
				"clear it at each server that has it before they are copied")
		case !limited && about.time("deletion_time").After(time.Now()):
			s.remark(s.key, "the old server will delete versions of these secrets, but no delete_version_after applies here, so their "+
				"copies stay until you delete them")
		}
	}
}

// compareVersions compares the versions of a secret, and sets s.end. It also returns how to write them; nil if there is nothing to write.
func (s *secret) compareVersions(ctx context.Context) (Status, func(context.Context) error, error) {
	// last is the latest version at the old server, and reached the latest one here. Both are 0 for a secret that has only metadata.
	last, reached := s.old.number("current_version"), s.here.number("current_version")
	if s.here != nil && reached == 0 && last == 0 {
		return Same, nil, nil
	}

	if err := s.findHalfFilled(ctx); err != nil {
		return "", nil, err
	}

	// If versions are missing here, or one is still to be destroyed, the write continues where the versions here end.
	if reached == 0 || reached+s.offset < last || s.halfFilled {
		s.end = last - s.offset
		status, err := s.compareBeginning(ctx)
		return status, s.copyVersions, err
	}

	// No version is missing here by its number, so the latest values decide.
	latestHere, err := s.version(ctx, s.to, s.here, reached)
	if err != nil {
		return "", nil, err
	}
	latest, err := s.version(ctx, s.from, s.old, last)
	if err != nil {
		return "", nil, err
	}
	if reflect.DeepEqual(latest, latestHere) {
		// If the latest versions have corresponding numbers, they have just been compared, and the history ends before them.
		if reached+s.offset == last {
			last--
		}
		status, err := s.compareHistory(ctx, last)
		return status, nil, err
	}

	// The latest values differ. An overwrite adds the old server's value as a further version here.
	if latest != nil {
		s.end++
		if reached+s.offset > last {
			s.remark(s.key, versionsOnlyHere)
		}

		// The earlier versions are compared only for the remark about them: the write changes none of them.
		_, err := s.compareListed(ctx, reached+s.offset)
		return Differs, func(ctx context.Context) error { return s.putVersion(ctx, reached+1, latest) }, err
	}

	// The old server's latest version cannot be read, but the one here can. An overwrite deletes it, which can be undone.
	s.remark(s.versionName(reached), "the latest version of these secrets is deleted at the old server, so -overwrite deletes the latest "+
		`one here, even if it was written only here; "kv undelete" restores it`)
	return Differs, func(ctx context.Context) error {
		return s.put(ctx, "delete/"+s.key, values{"versions": []int{reached}})
	}, nil
}

// findHalfFilled recognizes a version that an interrupted copy has written empty and not destroyed yet, which then counts as destroyed.
// Without the mark of an unfinished copy, an empty version is somebody's value.
func (s *secret) findHalfFilled(ctx context.Context) error {
	reached := s.here.number("current_version")
	if !s.unfinished() || reached+s.offset > s.old.number("current_version") {
		return nil
	}

	// A filler is a version that can be read here and has no fields, while the old server cannot show the corresponding one.
	here, err := s.version(ctx, s.to, s.here, reached)
	if err != nil || here == nil || len(here) > 0 {
		return err
	}

	old, err := s.version(ctx, s.from, s.old, reached+s.offset)
	if err == nil && old == nil {
		s.halfFilled = true
		s.here.object("versions").object(strconv.Itoa(reached))["destroyed"] = true
	}
	return err
}

// compareBeginning compares a secret that has fewer versions here, or whose latest one is half filled. It is new only if an interrupted
// copy explains all versions that are here.
func (s *secret) compareBeginning(ctx context.Context) (Status, error) {
	reached := s.here.number("current_version")
	if reached == 0 {
		return New, nil
	}

	if status, err := s.compareListed(ctx, reached+s.offset); status != Same {
		return status, err
	}

	drops, err := s.planDrops(ctx)
	if err != nil {
		return "", err
	}
	if status, err := s.compareUnlisted(ctx); status != Same || drops {
		return Differs, err
	}

	// So far, versions that neither server can read have counted as the same, which they need not be. A copy never deletes a version, and
	// ends in a destroyed one only while it has its mark. So an interrupted copy explains neither.
	for _, n := range versionNumbers(s.here) {
		switch about := s.here.object("versions").object(strconv.Itoa(n)); {
		case about.has("destroyed"):
			if n == reached && !s.unfinished() {
				return Differs, nil
			}

		// The time of deletion may be in the future, so only a read tells whether the version is deleted.
		case about.has("deletion_time"):
			if value, err := s.version(ctx, s.to, s.here, n); value == nil {
				return Differs, err
			}
		}
	}

	// If the next version was written at the old server after the last write here, the secret has changed since it was copied.
	next := s.old.object("versions").object(strconv.Itoa(reached + s.offset + 1))
	if next.time("created_time").After(s.here.time("updated_time")) {
		return Differs, nil
	}
	return New, nil
}

// planDrops handles an earlier copy of a secret whose oldest versions the old server has dropped since. It sets s.expendable, so that the
// write may drop them here too, names those that it would drop, and reports whether there are any. Only a latest version that both servers
// show proves that the secret here is such a copy.
func (s *secret) planDrops(ctx context.Context) (found bool, err error) {
	reached, listed := s.here.number("current_version"), versionNumbers(s.old)
	if !slices.Contains(listed, reached+s.offset) {
		return false, nil
	}

	// compareListed has compared this version, so it is the same at both servers if it can be read here.
	if latest, err := s.version(ctx, s.to, s.here, reached); latest == nil {
		return false, err
	}

	s.expendable = max(0, listed[0]-s.offset-1)
	for _, n := range versionNumbers(s.here) {
		if s.drops(n) && !s.here.object("versions").object(strconv.Itoa(n)).has("destroyed") {
			s.remark(s.versionName(n), "the old server has dropped these versions, so -overwrite drops them here for good, unless you "+
				"raise max_versions there")
			found = true
		}
	}
	return found, nil
}

// drops reports whether writing the versions drops the version n that is here.
func (s *secret) drops(n int) bool { return n <= min(s.expendable, s.end-s.limit()) }

func (s *secret) versionName(n int) string { return fmt.Sprintf("%s (version %d)", s.key, n) }

// remarkOnDestroyed names the versions that are destroyed only at the old server, and reports whether there are any.
func (s *secret) remarkOnDestroyed() (found bool) {
	for _, n := range versionNumbers(s.here) {
		old, here := s.old.object("versions").object(strconv.Itoa(n+s.offset)), s.here.object("versions").object(strconv.Itoa(n))
		if old.has("destroyed") && !here.has("destroyed") {
			s.remark(s.versionName(n), "these versions are destroyed at the old server, but can still be read or undeleted here, and an "+
				"import does not destroy them")
			found = true
		}
	}
	return found
}

// compareHistory compares the old server's versions up to a number, and then looks for versions that only this server has.
func (s *secret) compareHistory(ctx context.Context, upTo int) (Status, error) {
	if status, err := s.compareListed(ctx, upTo); status != Same {
		return status, err
	}
	return s.compareUnlisted(ctx)
}

// compareListed compares the old server's versions up to a number with the corresponding ones here.
func (s *secret) compareListed(ctx context.Context, upTo int) (Status, error) {
	for _, n := range versionNumbers(s.old) {
		if n > upTo {
			break
		}

		old, err := s.version(ctx, s.from, s.old, n)
		if err != nil {
			return "", err
		}
		here, err := s.version(ctx, s.to, s.here, n-s.offset)
		if err != nil {
			return "", err
		}

		if !reflect.DeepEqual(old, here) {
			s.remark(s.key, "earlier versions of these secrets are missing or differ here, which -overwrite does not change; to copy "+
				`one again, remove it here with "kv metadata delete"`)
			return Differs, nil
		}
	}
	return Same, nil
}

const versionsOnlyHere = "these secrets have versions that only the new server has, and an import does not remove them"

// compareUnlisted looks for readable versions here that the old server does not list: it has dropped them, or never had them.
func (s *secret) compareUnlisted(ctx context.Context) (Status, error) {
	for _, n := range versionNumbers(s.here) {
		if s.old.object("versions").object(strconv.Itoa(n+s.offset)) != nil || s.drops(n) {
			continue
		}

		here, err := s.version(ctx, s.to, s.here, n)
		if err != nil {
			return "", err
		}
		if here != nil {
			s.remark(s.key, versionsOnlyHere)
			return Differs, nil
		}
	}
	return Same, nil
}

// version reads the value of the version n at a server, whose metadata of the secret is given. It returns nil if the version is deleted,
// destroyed or dropped.
func (s *secret) version(ctx context.Context, at *server, metadata values, n int) (values, error) {
	about := metadata.object("versions").object(strconv.Itoa(n))
	if about == nil || about.has("destroyed") {
		return nil, nil
	}

	// Only a deleted version may be listed without a value. Any other one must not be taken for deleted.
	response, err := at.query(ctx, s.mount.path+"data/"+s.key, url.Values{"version": {strconv.Itoa(n)}})
	value := response.object("data")
	if err == nil && value == nil && !about.has("deletion_time") {
		return nil, fmt.Errorf("%s lists version %d, but does not show it", at.name, n)
	}
	return value, err
}

func (s *secret) putVersion(ctx context.Context, n int, value values) error {
	return s.put(ctx, "data/"+s.key, versionBody(n, value))
}

// versionBody returns the request that writes the version n. Check-and-set makes it fail unless the latest version is the one before.
func versionBody(n int, value values) values {
	return values{"data": value, "options": values{"cas": n - 1}}
}

// copyVersions writes the versions that are not here yet.
func (s *secret) copyVersions(ctx context.Context) error {
	reached := s.here.number("current_version")
	if s.halfFilled {
		if err := s.destroyFiller(ctx, reached); err != nil {
			return err
		}
	}

	for n := reached + 1; n <= s.end; n++ {
		value, err := s.version(ctx, s.from, s.old, n+s.offset)
		switch {
		case err != nil:
		case value != nil:
			err = s.putVersion(ctx, n, value)
		default:
			err = s.fill(ctx, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mayFill reports whether one of the versions that are not here yet may be unreadable at the old server.
func (s *secret) mayFill() bool {
	for n := s.here.number("current_version") + s.offset + 1; n <= s.old.number("current_version"); n++ {
		if about := s.old.object("versions").object(strconv.Itoa(n)); about == nil || about.has("destroyed") || about.has("deletion_time") {
			return true
		}
	}
	return false
}

// fill writes the version n empty and destroys it. It takes the place of one that the old server cannot show, so that later versions keep
// their numbers.
func (s *secret) fill(ctx context.Context, n int) error {
	if err := s.putVersion(ctx, n, values{}); err != nil {
		return err
	}
	return s.destroyFiller(ctx, n)
}

// destroyFiller destroys the empty version n. It remarks on one that is only deleted at the old server, where it could be undeleted.
func (s *secret) destroyFiller(ctx context.Context, n int) error {
	if about := s.old.object("versions").object(strconv.Itoa(n + s.offset)); about != nil && !about.has("destroyed") {
		s.remark(s.key, "deleted versions cannot be read, and are imported as destroyed")
	}
	return s.put(ctx, "destroy/"+s.key, values{"versions": []int{n}})
}
