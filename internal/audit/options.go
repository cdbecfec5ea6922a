package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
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
	elide          bool   // lists are replaced by their length
	prefix         string // begins each line

	path     string      // of a file device
	mode     fs.FileMode // permissions of the file, unless keepMode is set
	keepMode bool

	network, address string // of a socket device
	timeout          time.Duration
}

// read parses a device's options. An unknown option is an error: whoever sets it expects it to have an effect.
func read(d Device) (settings, error) {
	s := settings{network: "tcp", mode: defaultMode, timeout: defaultTimeout}
	known := []string{"log_raw", "hmac_accessor", "elide_list_responses", "prefix", "format"}
	switch d.Type {
	case TypeFile:
		known = append(known, "file_path", "path", "mode")
	case TypeSocket:
		known = append(known, "address", "socket_type", "write_timeout")
	default:
		return s, fmt.Errorf("unknown backend type: %q: use file or socket", d.Type)
	}
	for name := range d.Options {
		if !slices.Contains(known, name) {
			slices.Sort(known)
			return s, fmt.Errorf("the option %q is not known for audit devices of type %s: the options are %s",
				name, d.Type, strings.Join(known, ", "))
		}
	}
	if err := s.common(d.Options); err != nil {
		return s, err
	}
	if d.Type == TypeSocket {
		return s, s.socket(d.Options)
	}
	return s, s.file(d.Options)
}

func (s *settings) common(options map[string]string) error {
	plain := true
	for _, o := range []struct {
		name string
		into *bool
	}{{"log_raw", &s.raw}, {"hmac_accessor", &plain}, {"elide_list_responses", &s.elide}} {
		text, ok := options[o.name]
		if !ok {
			continue
		}
		v, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("the option %s must be true or false, got %q", o.name, text)
		}
		*o.into = v
	}
	s.plainAccessors = !plain
	s.prefix = options["prefix"]
	if len(s.prefix) > maxPrefix || strings.ContainsAny(s.prefix, "{\n\r") || len(appendText(nil, s.prefix)) != len(s.prefix)+2 {
		return fmt.Errorf("the option prefix must be at most %d bytes of plain text without %q: a line's record begins there",
			maxPrefix, "{")
	}
	if f := options["format"]; f != "" && f != "json" {
		return fmt.Errorf("the option format must be json, got %q", f)
	}
	return nil
}

func (s *settings) file(options map[string]string) error {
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
	mode, err := strconv.ParseUint(text, 8, 32)
	switch {
	case err != nil || mode > 0o777:
		return fmt.Errorf("the option mode must be the file's permissions in octal, as in 0640, got %q", text)
	case mode&0o111 != 0:
		return fmt.Errorf("the option mode, %q, makes the file executable: leave those bits out", text)
	}
	s.mode, s.keepMode = fs.FileMode(mode), mode == 0 // 0000 means, as in Vault, to leave the mode unchanged
	if s.keepMode {
		s.mode = defaultMode
	}
	return nil
}

func (s *settings) socket(options map[string]string) error {
	if s.address = options["address"]; s.address == "" {
		return errors.New(`"address" is required: host:port, or the path of a unix socket`)
	}
	if kind := options["socket_type"]; kind != "" {
		s.network = kind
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
	d, err := time.ParseDuration(text)
	if n, wrong := strconv.Atoi(text); err != nil && wrong == nil {
		d, err = time.Duration(n)*time.Second, nil
	}
	if err != nil || d <= 0 || d > maxSocketTimeout {
		return fmt.Errorf("the option write_timeout must be a duration up to %s, as in 2s, got %q", maxSocketTimeout, text)
	}
	s.timeout = d
	return nil
}
