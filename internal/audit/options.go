package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/duration"
)

// Device is an audit device as the cluster is configured.
type Device struct {
	ID          string // UUID
	Path        string // the device's name, with a trailing slash
	Type        string // "file" or "socket"
	Description string
	Options     map[string]string
	Key         []byte // key of the device's hashes
}

// These are the types of devices.
const (
	TypeFile   = "file"
	TypeSocket = "socket"
)

// These are values of the option file_path that are not files.
const (
	toStdout  = "stdout"
	toDiscard = "discard"
)

const (
	defaultMode = 0o600
	// maxPrefix is the maximum length of the option prefix, in bytes.
	maxPrefix = 128
	// maxSocketTimeout is the maximum of the option write_timeout.
	maxSocketTimeout = time.Minute
)

// settings are the parsed options of a device.
type settings struct {
	raw            bool   // nothing is hashed
	plainAccessors bool   // accessors are not hashed
	elide          bool   // the keys in the response to a list are replaced by their number
	prefix         string // begins each line

	// These are for a file device.
	path     string
	mode     fs.FileMode // permissions of the file
	keepMode bool        // an existing file keeps the permissions that it has

	// These are for a socket device.
	network, address string
	timeout          time.Duration
}

// parseSettings parses a device's options.
func parseSettings(d Device) (settings, error) {
	s := settings{network: "tcp", mode: defaultMode, timeout: defaultTimeout}
	if err := checkOptionNames(d); err != nil {
		return s, err
	}
	if err := s.parseCommon(d.Options); err != nil {
		return s, err
	}

	var err error
	if d.Type == TypeSocket {
		err = s.parseSocket(d.Options)
	} else {
		err = s.parseFile(d.Options)
	}
	return s, err
}

// FileOf returns the name of the file that a device with this type and these options writes to, or "" if there is none. It does not
// follow links, because the file of a running device may hang.
func FileOf(kind string, options map[string]string) string {
	s, err := parseSettings(Device{Type: kind, Options: options})
	if err != nil || kind != TypeFile || s.path == toStdout || s.path == toDiscard {
		return ""
	}
	return filepath.Clean(s.path)
}

// checkOptionNames refuses an unknown type of device. An unknown option is an error too: whoever sets it expects it to have an effect.
func checkOptionNames(d Device) error {
	known := []string{"log_raw", "hmac_accessor", "elide_list_responses", "prefix", "format"}
	switch d.Type {
	case TypeFile:
		known = append(known, "file_path", "path", "mode")
	case TypeSocket:
		known = append(known, "address", "socket_type", "write_timeout")
	default:
		return fmt.Errorf("unknown backend type: %q: use file or socket", d.Type)
	}

	for name := range d.Options {
		if !slices.Contains(known, name) {
			slices.Sort(known)
			return fmt.Errorf("the option %q is not known for audit devices of type %s: the options are %s",
				name, d.Type, strings.Join(known, ", "))
		}
	}
	return nil
}

// parseCommon parses the options that devices of all types have.
func (s *settings) parseCommon(options map[string]string) error {
	if err := parseBool(options, "log_raw", &s.raw); err != nil {
		return err
	}
	hashAccessors := true
	if err := parseBool(options, "hmac_accessor", &hashAccessors); err != nil {
		return err
	}
	if err := parseBool(options, "elide_list_responses", &s.elide); err != nil {
		return err
	}
	s.plainAccessors = !hashAccessors

	s.prefix = options["prefix"]
	if !isValidPrefix(s.prefix) {
		return fmt.Errorf("the option prefix must be at most %d bytes of plain text without %q: a line's record begins there",
			maxPrefix, "{")
	}

	format := options["format"]
	if format != "" && format != "json" {
		return fmt.Errorf("the option format must be json, got %q", format)
	}
	return nil
}

// parseBool stores the value of a boolean option in into, which keeps its value if the option is not set.
func parseBool(options map[string]string, name string, into *bool) error {
	text, ok := options[name]
	if !ok {
		return nil
	}

	value, err := strconv.ParseBool(text)
	if err != nil {
		return fmt.Errorf("the option %s must be true or false, got %q", name, text)
	}
	*into = value
	return nil
}

// isValidPrefix reports whether text can begin each line. It is written as it is, so it must have nothing that would need an escape.
func isValidPrefix(text string) bool {
	if len(text) > maxPrefix || strings.ContainsAny(text, "{\n\r") {
		return false
	}
	quoted := appendText(nil, text)
	return len(quoted) == len(text)+len(`""`)
}

// parseFile parses the options of a file device.
func (s *settings) parseFile(options map[string]string) error {
	s.path = options["file_path"]
	if s.path == "" {
		s.path = options["path"] // its old name
	}
	if s.path == "" {
		return errors.New(`"file_path" is required: the path of a file on each node, "stdout" or "discard"`)
	}
	if strings.ContainsRune(s.path, 0) {
		return errors.New("the option file_path contains a NUL byte")
	}

	text, ok := options["mode"]
	if !ok {
		return nil
	}
	return s.parseMode(text)
}

func (s *settings) parseMode(text string) error {
	mode, err := strconv.ParseUint(text, 8, 32)
	if err != nil || mode > 0o777 {
		return fmt.Errorf("the option mode must be the file's permissions in octal, as in 0640, got %q", text)
	}
	if mode&0o111 != 0 {
		return fmt.Errorf("the option mode, %q, makes the file executable: leave those bits out", text)
	}

	// As in Vault, 0000 means to leave the mode unchanged. A new file then gets the default.
	s.keepMode = mode == 0
	if !s.keepMode {
		s.mode = fs.FileMode(mode)
	}
	return nil
}

// parseSocket parses the options of a socket device.
func (s *settings) parseSocket(options map[string]string) error {
	s.address = options["address"]
	if s.address == "" {
		return errors.New(`"address" is required: host:port, or the path of a unix socket`)
	}

	if network := options["socket_type"]; network != "" {
		s.network = network
	}
	switch s.network {
	case "tcp", "udp":
		if _, _, err := net.SplitHostPort(s.address); err != nil {
			return fmt.Errorf("the option address must be host:port for %s, got %q", s.network, s.address)
		}
	case "unix":
	default:
		return fmt.Errorf("the option socket_type must be tcp, udp or unix, got %q", s.network)
	}

	text := options["write_timeout"]
	if text == "" {
		return nil
	}
	timeout, err := duration.Parse(text)
	if err != nil || timeout <= 0 || timeout > maxSocketTimeout {
		return fmt.Errorf("the option write_timeout must be a duration up to %s, as in 2s, got %q", maxSocketTimeout, text)
	}
	s.timeout = timeout
	return nil
}

// HasBasicDurations reports whether the durations among a device's options have a form that members below feature.DurationForms can read.
func HasBasicDurations(options map[string]string) bool {
	text := options["write_timeout"]
	return text == "" || duration.IsBasic(text)
}
