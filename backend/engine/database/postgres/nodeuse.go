package postgres

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// The driver behaves like libpq: it reads the files that a URL names, and completes the URL from variables and from the home directory.
// All of these are the node's.

// fileOptions are the options for which the driver reads a file. service names an entry of servicefile.
var fileOptions = []string{"sslrootcert", "sslcert", "sslkey", "passfile", "servicefile", "service"}

// NodeFiles implements dialect.Connections.
func (Dialect) NodeFiles() (files []string) {
	for _, variable := range []string{"PGPASSFILE", "PGSERVICEFILE", "PGSSLCERT", "PGSSLKEY", "PGSSLROOTCERT"} {
		files = append(files, os.Getenv(variable))
	}
	if home, err := os.UserHomeDir(); err == nil {
		for _, name := range []string{
			".pgpass", ".pg_service.conf", ".postgresql/postgresql.crt", ".postgresql/postgresql.key", ".postgresql/root.crt",
		} {
			files = append(files, filepath.Join(home, name))
		}
	}
	return files
}

// maxOptionFile is the largest file that one of the fileOptions may name, in bytes. The driver reads such files whole.
const maxOptionFile = 4 << 20

// TakesFromNode implements dialect.Connections. The node's CA files, and PGPASSWORD, which is never sent, do not count.
func (d Dialect) TakesFromNode(c *dialect.Connection) (taken []dialect.Borrowed) {
	// These errors are ignored, because config refuses such a URL, so it is never used.
	text, _ := sqldb.WithTokens(resolveURL(c))
	named, _ := namedFiles(text)

	// These options count as a use of the node even on a node where they have no effect at present.
	const sendContent = "leave it out, and send a certificate and its key as tls_certificate and private_key"
	for _, option := range []string{"sslcert", "sslkey"} {
		if named[option] != "" {
			taken = append(taken, dialect.Borrowed{What: "the nodes' file", Which: named[option], Instead: option + ": " + sendContent})
		}
	}
	for _, option := range []string{"passfile", "servicefile"} {
		if named[option] != "" && named[option] != os.DevNull {
			taken = append(taken, dialect.Borrowed{What: "the nodes' file", Which: named[option], Instead: "leave out " + option})
		}
	}
	if service := cmp.Or(named["service"], os.Getenv("PGSERVICE")); service != "" {
		taken = append(taken, dialect.Borrowed{
			What: "the nodes' service", Which: service, Completes: true,
			Instead: "leave out service, and have PGSERVICE unset on the nodes",
		})
	}

	// If the URL does not work here, its files may be missing only on this node. So what was found so far still counts.
	config, err := d.config(c)
	if err != nil {
		return taken
	}

	// A client certificate that neither the URL nor the connection's fields have supplied is the node's default one.
	if named["sslkey"] == "" && c.TLS.Certificate == "" && hasClientCertificate(config) {
		taken = append(taken, dialect.Borrowed{What: dialect.DefaultCertificate, Instead: "add sslcertmode=disable to connection_url"})
	}
	for _, server := range serversOf(config) {
		if network, socket := pgconn.NetworkAddress(server.Host, server.Port); network == "unix" {
			taken = append(taken, dialect.Borrowed{What: "the nodes' socket", Which: socket, Instead: "name a host in connection_url"})
		}
	}
	return append(taken, d.takenVariables(c, config)...)
}

// serversOf returns the first server of a configuration and its fallbacks, in one list.
func serversOf(config *pgx.ConnConfig) []*pgconn.FallbackConfig {
	first := &pgconn.FallbackConfig{Host: config.Host, Port: config.Port, TLSConfig: config.TLSConfig}
	return append([]*pgconn.FallbackConfig{first}, config.Fallbacks...)
}

func hasClientCertificate(config *pgx.ConnConfig) bool {
	has := func(settings *tls.Config) bool { return settings != nil && len(settings.Certificates) > 0 }
	return slices.ContainsFunc(serversOf(config), func(server *pgconn.FallbackConfig) bool { return has(server.TLSConfig) })
}

// dropDefaultCertificate removes the client certificate, unless the URL names one of its files.
func dropDefaultCertificate(config *pgx.ConnConfig) {
	// There is no error, since checkFiles has accepted the same text.
	named, _ := namedFiles(config.ConnString())
	if named["sslcert"] != "" || named["sslkey"] != "" {
		return
	}

	for _, server := range serversOf(config) {
		if server.TLSConfig != nil {
			server.TLSConfig.Certificates = nil
		}
	}
}

// hasOwnPassword reports whether the password that the driver has found is written in the URL text as its password. The driver may also
// have found the node's password. That must not count just because it occurs somewhere in the URL, or a tenant could test guesses of it.
func hasOwnPassword(text, password string) bool {
	if password == "" || password == dialect.PasswordToken || !strings.Contains(text, password) {
		return false
	}

	// There is no error, since checkFiles has accepted the same text.
	named, _ := namedOptions(text, slices.Concat(fileOptions, []string{"password"}))
	return named["password"] == password
}

// takenVariables returns the node's environment variables that supply the host, the port, the user, the database or the setting "options".
// It leaves out one whose value is also in the URL, since that reveals nothing.
func (d Dialect) takenVariables(c *dialect.Connection, config *pgx.ConnConfig) (taken []dialect.Borrowed) {
	written := resolveURL(c) + " " + c.Username
	if decoded, err := url.PathUnescape(written); err == nil {
		written = decoded
	}

	for _, v := range []struct{ variable, option, value string }{
		{"PGHOST", "host", config.Host},
		{"PGUSER", "user", config.User},
		{"PGDATABASE", "dbname", config.Database},
		{"PGOPTIONS", "options", config.RuntimeParams["options"]},
	} {
		fromVariable := v.value != "" && strings.Contains(os.Getenv(v.variable), v.value)
		if fromVariable && !strings.Contains(written, v.value) {
			taken = append(taken, dialect.Borrowed{
				What: "the nodes' variable " + v.variable, Completes: true, Instead: "set " + v.option + " in connection_url",
			})
		}
	}

	// The URL could name any port, so this needs no grant. It still completes the address.
	if port := os.Getenv("PGPORT"); port != defaultPort && port == strconv.Itoa(int(config.Port)) && !strings.Contains(written, port) {
		taken = append(taken, dialect.Borrowed{What: "the nodes' variable PGPORT", Completes: true, Harmless: true})
	}
	return taken
}

// defaultPort is the driver's, if neither the URL nor PGPORT names one.
const defaultPort = "5432"

// disguise is put before the name of an option, so that the driver takes it for a setting of the server. The driver then keeps the value
// without opening the file.
const disguise = "leasehold_disguised_"

// escapedLetter matches the percent-escape of a lower-case letter.
var escapedLetter = lazy.Regexp(`%(6[1-9a-fA-F]|7[0-9aA])`)

// namedFiles returns the fileOptions of a URL, without reading their files.
func namedFiles(text string) (map[string]string, error) { return namedOptions(text, fileOptions) }

// namedOptions returns the values of options of a URL by name, without reading any of its files. options must include the fileOptions. It
// uses the driver's parser: a second one could be made to miss an option that the driver finds.
func namedOptions(text string, options []string) (map[string]string, error) {
	// The driver decodes escapes in the names of options, so %73slcert must be recognized as sslcert.
	if isURL(text) {
		text = escapedLetter().ReplaceAllStringFunc(text, func(escape string) string {
			letter, _ := url.PathUnescape(escape) // the pattern matches only valid escapes
			return letter
		})
	}

	var replacements []string
	for _, option := range options {
		replacements = append(replacements, option, disguise+option)
	}
	disguised := strings.NewReplacer(replacements...).Replace(text)
	if disguised == text {
		return nil, nil
	}

	// The service in PGSERVICE may be only in the URL's own servicefile, or the URL may name another. The disguise hides both options.
	disguised = withoutNodeFiles(disguised)
	config, err := pgconn.ParseConfig(disguised)
	if err != nil && os.Getenv("PGSERVICE") != "" {
		config, err = parseWithEmptyService(disguised)
	}
	if err != nil {
		return nil, urlError(err)
	}

	// The replacement has also changed values that contain the name of an option, which is undone here.
	named := make(map[string]string)
	for _, option := range options {
		named[option] = strings.ReplaceAll(config.RuntimeParams[disguise+option], disguise, "")
	}
	return named, nil
}

// parseWithEmptyService parses a URL with a service that has no settings, in the place of the one in PGSERVICE. The driver has no option to
// ignore that variable, and takes a service only from a file. A pipe serves as that file, since the node may have nowhere to write one.
func parseWithEmptyService(text string) (*pgconn.Config, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()

	_, err = w.WriteString("[empty]\n")
	w.Close()
	if err != nil {
		return nil, err
	}
	return pgconn.ParseConfig(withDefaults(text, "service=empty", fmt.Sprintf("servicefile=/dev/fd/%d", r.Fd())))
}

// withoutNodeFiles returns a URL with which the driver does not read the node's default certificate files in the place of disguised
// options. Those files need not be valid if the original URL replaces them.
func withoutNodeFiles(text string) string {
	if isURL(text) {
		return withDefaults(text, "sslrootcert=", "sslcert=", "sslkey=", "sslcertmode=allow")
	}
	return withDefaults(text, "sslrootcert=''", "sslcert=''", "sslkey=''", "sslcertmode=allow")
}

// withDefaults puts options before those of a URL. One that begins with a scheme and has no options stays as it is.
func withDefaults(text string, options ...string) string {
	if isURL(text) {
		return strings.Replace(text, "?", "?"+strings.Join(options, "&")+"&", 1)
	}
	return strings.Join(options, " ") + " " + text
}

// checkFiles refuses a URL with a file that the driver would never finish reading, such as a pipe or /dev/zero.
func checkFiles(text string) error {
	named, err := namedFiles(text)
	if err != nil {
		return err
	}
	for _, option := range fileOptions {
		if option != "service" && isEndless(named[option]) {
			return fmt.Errorf("%s must name a regular file of at most %d MiB", option, maxOptionFile>>20)
		}
	}
	return nil
}

// isEndless reports whether a path leads to a pipe, a device, or a file larger than maxOptionFile. It is false for the null device, and for
// a directory or a file that cannot be opened, which the driver reports.
func isEndless(path string) bool {
	info, err := os.Stat(path)
	if err != nil || info.IsDir() || path == os.DevNull {
		return false
	}
	if !info.Mode().IsRegular() {
		return true
	}

	// The file is read, because those below /proc do not tell their size.
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	size, _ := io.CopyN(io.Discard, f, 2*maxOptionFile)
	return size > maxOptionFile
}
