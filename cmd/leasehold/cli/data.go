package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease/charset"
	"github.com/leasehold/leasehold/internal/textfile"
)

// maxInput limits, in bytes, what is read from standard input or a file. The server accepts no larger body.
const maxInput = 32 << 20

// input reads the arguments of a command, and what they refer to: standard input and files.
type input struct {
	stdin io.Reader
	kept  map[string]string // what streams have yielded, by argument; nil before keepStreams
}

// keepStreams makes standard input and pipes yield the same text each time, for arguments that are read again.
func (in *input) keepStreams() {
	if in.kept == nil {
		in.kept = map[string]string{}
	}
}

// parseData reads arguments of the forms key=value, key=@file, key=- (standard input), @file and - (a JSON object). A
// repeated key becomes a list; "\@" escapes a leading "@" in a value.
func (in *input) parseData(args []string) (map[string]any, error) {
	data := map[string]any{}
	for _, arg := range args {
		key, value, isPair := strings.Cut(arg, "=")
		if !isPair || strings.HasPrefix(arg, "@") {
			object, err := in.object(arg)
			if err != nil {
				return nil, err
			}
			for k, v := range object {
				merge(data, k, v)
			}
			continue
		}
		if key == "" {
			return nil, usagef("Invalid key/value pair %s: the key is missing.", quote(arg))
		}
		text, err := in.text(value)
		if err != nil {
			return nil, err
		}
		merge(data, key, text)
	}
	return data, nil
}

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

// object reads an argument that contains a whole JSON object.
func (in *input) object(arg string) (map[string]any, error) {
	if arg != "-" && !strings.HasPrefix(arg, "@") {
		return nil, usagef("Invalid key/value pair %s: format must be key=value.", quote(arg))
	}
	text, err := in.source(arg)
	if err != nil {
		return nil, err
	}
	var object map[string]any
	if err := decode([]byte(text), &object); err != nil {
		return nil, localf(fmt.Errorf("not a JSON object: %w", err), "reading "+arg, "an object such as {\"key\": \"value\"}.")
	}
	return object, nil
}

// text resolves a value: standard input, a file, or the value itself.
func (in *input) text(value string) (string, error) {
	switch {
	case value == "-", strings.HasPrefix(value, "@"):
		return in.source(value)
	case strings.HasPrefix(value, `\@`):
		return value[1:], nil
	}
	return value, nil
}

// source reads "-" or "@file".
func (in *input) source(arg string) (text string, err error) {
	if text, ok := in.kept[arg]; ok {
		return text, nil
	}
	stream := arg == "-"
	if stream {
		text, err = in.readStdin()
	} else if text, err = readFile(arg[1:]); err == nil {
		info, _ := os.Stat(arg[1:]) // nil if it is being replaced
		stream = info != nil && !info.Mode().IsRegular()
	}
	if stream && err == nil && in.kept != nil {
		in.kept[arg] = text
	}
	return text, err
}

// readStdin reads text from standard input.
func (in *input) readStdin() (string, error) {
	content, err := io.ReadAll(io.LimitReader(in.stdin, maxInput+1))
	if err == nil && len(content) > maxInput {
		err = fmt.Errorf("longer than %d bytes", maxInput)
	}
	if err != nil {
		return "", localf(err, "reading standard input", "")
	}
	text, err := charset.Decode(content)
	if err != nil {
		return "", localf(fmt.Errorf("standard input %w", err), "reading standard input", "")
	}
	return string(text), nil
}

func readFile(name string) (string, error) {
	text, err := textfile.Read(name, maxInput)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return "", localf(err, "reading a file", "check the name and that you may read it.")
	}
	if err != nil {
		return "", localf(err, "reading "+name, "")
	}
	return string(text), nil
}

// oneLine resolves a value as text does. It removes the line ending that files and standard input have, because that
// is not part of a password.
func (in *input) oneLine(value string) (string, error) {
	text, err := in.text(value)
	if value == "-" || strings.HasPrefix(value, "@") {
		text = strings.TrimRight(text, "\r\n")
	}
	return text, err
}

// parseQuery reads arguments as parseData does, as query parameters.
func (in *input) parseQuery(args []string) (url.Values, error) {
	data, err := in.parseData(args)
	if err != nil {
		return nil, err
	}
	return queryOf(data), nil
}

func queryOf(data map[string]any) url.Values {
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

// cleanPath removes surrounding spaces and slashes from a path.
func cleanPath(path string) string { return strings.Trim(strings.TrimSpace(path), "/") }

// rawData returns the data of an envelope as received.
func rawData[T any](envelope *client.Envelope[T]) (json.RawMessage, error) {
	var outer struct {
		Data json.RawMessage `json:"data"`
	}
	if err := decode(envelope.Raw(), &outer); err != nil {
		return nil, localf(err, "reading the response", "")
	}
	return outer.Data, nil
}

// printData prints the data of a response, without the envelope, in the selected format, which must not be table.
func printData[T any](out *output, envelope *client.Envelope[T]) error {
	data, err := rawData(envelope)
	if err != nil {
		return err
	}
	return out.value(data)
}
