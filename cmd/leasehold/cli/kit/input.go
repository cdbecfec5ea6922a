package kit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"strings"

	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/textfile"
)

// maxInput limits, in bytes, what is read from standard input or a file. It is far more than the server accepts as a JSON body.
const maxInput = 32 << 20

// Input reads the arguments of a command, and what they refer to: standard input and files.
type Input struct {
	Stdin io.Reader
	kept  map[string]string // the text that was read from standard input and pipes, by argument; nil before KeepStreams
}

// KeepStreams makes Input remember what it reads from standard input and pipes for an argument, so that the argument can be resolved again.
func (in *Input) KeepStreams() {
	if in.kept == nil {
		in.kept = map[string]string{}
	}
}

// ParseData reads arguments of the forms key=value, key=@file, key=- (standard input), @file and - (a JSON object). A
// repeated key becomes a list; "\@" escapes a leading "@" in a value.
func (in *Input) ParseData(args []string) (map[string]any, error) {
	data := map[string]any{}
	for i, arg := range args {
		key, value, isPair := strings.Cut(arg, "=")
		if !isPair && !IsSource(arg) && i > 0 && strings.HasSuffix(args[i-1], ",") {
			return nil, Usagef("Invalid key/value pair %s: format must be key=value. In a list, leave out the space after a comma.",
				Quote(arg))
		}

		// An argument that begins with "@" names a file, even if the name contains "=".
		if !isPair || strings.HasPrefix(arg, "@") {
			object, err := in.Object(arg)
			if err != nil {
				return nil, err
			}
			for k, v := range object {
				merge(data, k, v)
			}
			continue
		}

		if key == "" {
			return nil, Usagef("Invalid key/value pair %s: the key is missing.", Quote(arg))
		}
		text, err := in.Text(value)
		if empty, ok := errors.AsType[*Failure](err); ok && errors.Is(empty.Err, errEmpty) {
			empty.Try += " To send an empty value, write " + key + "= with nothing after it."
		}
		if err != nil {
			return nil, err
		}
		merge(data, key, text)
	}
	return data, nil
}

// errEmpty refuses input that has nothing but white space. A failed step of a script leaves such a file, whose content would replace a
// secret or lift a restriction.
var errEmpty = errors.New("it is empty, so nothing was done")

// refuseEmpty returns the text that was read from a source, unless it is empty.
func refuseEmpty(text []byte, source string) (string, error) {
	if len(bytes.TrimSpace(text)) == 0 {
		return "", Local(errEmpty, "reading "+source, "check the step that should have filled it.")
	}
	return string(text), nil
}

// IsSource reports whether a value stands for standard input or a file.
func IsSource(value string) bool { return value == "-" || strings.HasPrefix(value, "@") }

// merge adds a value; a second value for the same key makes a list.
func merge(data map[string]any, key string, value any) {
	switch old := data[key].(type) {
	case nil:
		data[key] = value
	case []any:
		data[key] = append(old, value)
	default:
		data[key] = []any{old, value}
	}
}

// Object reads an argument that contains a whole JSON object.
func (in *Input) Object(arg string) (map[string]any, error) {
	if arg != "-" && !strings.HasPrefix(arg, "@") {
		return nil, Usagef("Invalid key/value pair %s: format must be key=value.", Quote(arg))
	}

	text, err := in.source(arg)
	if err != nil {
		return nil, err
	}

	var object map[string]any
	err = Decode([]byte(text), &object)
	if err == nil && object == nil {
		err = errors.New("it is null")
	}
	if err != nil {
		return nil, Local(fmt.Errorf("not a JSON object: %w", err), "reading "+arg, "an object such as {\"key\": \"value\"}.")
	}

	// Decode stops after the first value. What follows may be a restriction from a second file.
	if !json.Valid([]byte(text)) {
		return nil, Local(errors.New("it has more after its first JSON object"), "reading "+arg, `merge the objects, as with "jq -s add".`)
	}
	return object, nil
}

// Text resolves a value: standard input, a file, or the value itself.
func (in *Input) Text(value string) (string, error) {
	switch {
	case IsSource(value):
		return in.source(value)
	case strings.HasPrefix(value, `\@`):
		return value[1:], nil
	}
	return value, nil
}

// source returns the text that "-" or "@file" refers to.
func (in *Input) source(arg string) (text string, err error) {
	if text, ok := in.kept[arg]; ok {
		return text, nil
	}

	stream := arg == "-"
	if stream {
		text, err = in.ReadStdin()
	} else if text, err = ReadFile(arg[1:]); err == nil {
		// A file such as a pipe is a stream too. Stat can fail if the file is just being replaced, and it then counts as a regular one.
		info, _ := os.Stat(arg[1:])
		stream = info != nil && !info.Mode().IsRegular()
	}

	// A stream can be read only once. A regular file is not kept, so that a later call sees its new content.
	if stream && err == nil && in.kept != nil {
		in.kept[arg] = text
	}
	return text, err
}

// ReadStdin reads text from standard input, which must not be empty.
func (in *Input) ReadStdin() (string, error) {
	// One byte more than the limit is read, to find out whether the input is too long.
	content, err := io.ReadAll(io.LimitReader(in.Stdin, maxInput+1))
	if err == nil && len(content) > maxInput {
		err = fmt.Errorf("longer than %d bytes", maxInput)
	}
	if err != nil {
		return "", Local(err, "reading standard input", "")
	}

	text, err := charset.Decode(content)
	if err != nil {
		return "", Local(fmt.Errorf("standard input %w", err), "reading standard input", "")
	}
	return refuseEmpty(text, "standard input")
}

// ReadFile reads a text file that the user has named, which must not be empty.
func ReadFile(name string) (string, error) {
	text, err := textfile.Read(name, maxInput)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return "", Local(err, "reading a file", "check the name and that you may read it.")
	}
	if err != nil {
		return "", Local(err, "reading "+name, "")
	}
	return refuseEmpty(text, name)
}

// OneLine resolves a value as Text does. It removes the line ending that files and standard input have, because that
// is not part of a password.
func (in *Input) OneLine(value string) (string, error) {
	text, err := in.Text(value)
	if IsSource(value) {
		text = strings.TrimRight(text, "\r\n")
	}
	return text, err
}

// ParseQuery reads arguments as ParseData does, as query parameters.
func (in *Input) ParseQuery(args []string) (url.Values, error) {
	data, err := in.ParseData(args)
	if err != nil {
		return nil, err
	}
	return QueryOf(data), nil
}

// QueryOf converts the result of ParseData to query parameters.
func QueryOf(data map[string]any) url.Values {
	query := url.Values{}
	for key, value := range data {
		values, ok := value.([]any)
		if !ok {
			values = []any{value}
		}
		for _, v := range values {
			query.Add(key, fmt.Sprint(v))
		}
	}
	return query
}

// CleanPath removes surrounding spaces and slashes from a path.
func CleanPath(path string) string { return strings.Trim(strings.TrimSpace(path), "/") }
