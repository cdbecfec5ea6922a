package config

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclparse"

	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/textfile"
)

// blockLabels has the blocks of a file that need a type label, as in Vault, each with its supported type. A seal block may also have one of
// the types in sourceSettings.
var blockLabels = map[string]string{"listener": "tcp", "storage": "raft", "seal": "static"}

// Loader combines the sources of a configuration. It continues after a fault, so that all can be reported at once,
// and records where each value came from, so that faults show the place.
type Loader struct {
	Config  Config   // the result of all sources
	Unknown []string // the names of LEASEHOLD_ variables that are not settings, and resemble none

	file    string            // the path of the file; "" if there is none
	src     []byte            // the text of the file
	origins map[string]origin // where each value came from, by key; defaults have no entry

	faults  []string        // the messages so far, each with its place
	faulty  map[string]bool // keys that have a fault already
	sources []string        // the types of the file's seal blocks that are sources of the seal key, such as "awskms"
}

// origin is the source of a value: a range of the file, or the name of a variable or flag.
type origin struct {
	name string    // the variable, or the flag with its dash; "" for a value from the file
	at   hcl.Range // where the value is in the file
}

func newLoader(base Config) *Loader {
	return &Loader{Config: base, origins: make(map[string]origin), faulty: make(map[string]bool)}
}

// Load combines base, the file, the environment and the flags; later sources take precedence. The error lists
// all faults.
func Load(base Config, file string, environ []string, flags map[string]string) (l *Loader, err error) {
	l = newLoader(base)
	readable := true
	if file != "" {
		if readable, err = l.loadFile(file); err != nil {
			return nil, err
		}
	}

	l.loadDevEnv(environ)
	l.loadEnv(environ)

	for _, s := range Settings {
		if text, given := flags[s.Key]; given {
			l.set(s.Key, text, "-"+FlagName(s.Key))
		}
	}
	if address, given := flags[DevListenAddress]; given {
		l.set("listener.address", address, "-"+FlagName(DevListenAddress))
	}
	if token, given := flags[DevRootTokenID]; given {
		l.Config.DevRootTokenID, l.origins[DevRootTokenID] = token, origin{name: "-" + FlagName(DevRootTokenID)}
	}

	// A number of snapshots that an operator has given is kept whatever their size, even if it is the default.
	if _, given := l.origins["storage.snapshot_keep"]; given {
		l.Config.Storage.SnapshotBudget = 0
	}

	l.Config.complete()

	// After a syntax error, other settings would only seem to be missing. A seal block that sets nothing leaves no trace in the Config, so
	// the sources are also checked by the types of the blocks.
	if readable {
		for _, f := range append(l.Config.Validate(), l.Config.sourceFaults(l.sources...)...) {
			l.fault(f.Key, f.Text)
		}
	}

	if err := l.err(); err != nil {
		return nil, err
	}
	return l, nil
}

// ReadFile returns the defaults as a file changes them. It checks the names and types of the settings, but not their values.
func ReadFile(path string) (Config, error) {
	l := newLoader(Default())
	if _, err := l.loadFile(path); err != nil {
		return l.Config, err
	}
	return l.Config, l.err()
}

// Sets reports whether a source has set a key.
func (l *Loader) Sets(key string) bool {
	_, given := l.origins[key]
	return given
}

// Report returns an error that shows where the value of each faulty setting came from; nil if there are no faults.
func (l *Loader) Report(faults []Fault) error {
	for _, f := range faults {
		l.fault(f.Key, f.Text)
	}
	return l.err()
}

// err returns an error with all recorded faults, nil if there are none.
func (l *Loader) err() error {
	switch n := len(l.faults); n {
	case 0:
		return nil
	case 1:
		return errors.New("the configuration has an error:\n\n" + l.faults[0])
	default:
		return fmt.Errorf("the configuration has %d errors:\n\n%s", n, strings.Join(l.faults, "\n"))
	}
}

// fault records the fault of a key with the place of its value, unless the key has one already.
func (l *Loader) fault(key, text string) {
	if l.faulty[key] {
		return
	}
	l.faulty[key] = true

	switch o, given := l.origins[key]; {
	case !given:
		l.faults = append(l.faults, key+" "+text)
	case o.name != "":
		l.faults = append(l.faults, o.name+" "+text)
	default:
		l.faults = append(l.faults, l.located(o.at, key+" "+text))
	}
}

// located adds the file, line and column of a range to text, then the line itself and a caret below it. A line that
// secretLine matches is omitted, because faults are copied to logs and bug reports.
func (l *Loader) located(at hcl.Range, text string) string {
	// begin and end are the bounds of the line in which the range starts.
	start := min(max(at.Start.Byte, 0), len(l.src))
	begin := bytes.LastIndexByte(l.src[:start], '\n') + 1
	end := len(l.src)
	if n := bytes.IndexByte(l.src[start:], '\n'); n >= 0 {
		end = start + n
	}

	if secretLine().Match(l.src[begin:end]) {
		return fmt.Sprintf("%s:%d:%d: %s", l.file, at.Start.Line, at.Start.Column, text)
	}

	// The indent keeps the line's tabs, so that the caret is aligned. The carets end with the line at the latest.
	indent := strings.Map(func(r rune) rune {
		if r == '\t' {
			return r
		}
		return ' '
	}, string(l.src[begin:start]))
	length := len([]rune(string(l.src[start:max(start, min(at.End.Byte, end))])))
	return fmt.Sprintf("%s:%d:%d: %s\n  %s\n  %s%s", l.file, at.Start.Line, at.Start.Column, text,
		strings.TrimRight(string(l.src[begin:end]), "\r"), indent, strings.Repeat("^", max(length, 1)))
}

// loadFile reads an HCL or JSON file. It returns false if the file has syntax errors, and an error if it cannot be
// read.
func (l *Loader) loadFile(path string) (bool, error) {
	text, err := textfile.Read(path, maxConfigFile)
	if err != nil {
		return false, fmt.Errorf("read configuration: %w", err)
	}
	l.src, l.file = []byte(charset.Lines(string(text))), path
	if err := checkSize(l.src); err != nil {
		return false, fmt.Errorf("read configuration: %s %w", path, err)
	}

	parse := hclparse.NewParser().ParseHCL
	if strings.HasSuffix(path, ".json") || bytes.HasPrefix(bytes.TrimSpace(l.src), []byte("{")) {
		parse = hclparse.NewParser().ParseJSON
	}

	file, diags := parse(l.src, path)
	if diags.HasErrors() {
		// Only the first error is reported, because later ones are often its consequences.
		l.report(diags[:1])
		return false, nil
	}

	l.decode(file.Body, "")
	return true, nil
}

// report records the errors of the file's parser.
func (l *Loader) report(diags hcl.Diagnostics) {
	for _, d := range diags {
		if d.Severity != hcl.DiagError {
			continue
		}
		text := strings.ReplaceAll(d.Detail, "\n", " ")
		if text == "" {
			text = d.Summary
		}

		if d.Subject == nil {
			l.faults = append(l.faults, l.file+": "+text)
			continue
		}

		// An unknown name may be a setting that belongs in another block. The parser itself suggests only similar names in the same one.
		word := strings.Trim(string(d.Subject.SliceBytes(l.src)), `"`)
		unknown := d.Summary == "Unsupported argument" || d.Summary == "Unsupported block type" ||
			d.Summary == "Extraneous JSON object property"
		if near := elsewhere(word); unknown && near != "" && !strings.Contains(text, "Did you mean") {
			text += " Did you mean " + near + "?"
		}
		if unknown && ofVault[word] != "" {
			text += " " + ofVault[word]
		}

		l.faults = append(l.faults, l.located(*d.Subject, text))
	}
}

// ofVault says what to do about the settings that nearly every configuration of Vault has, and that do not exist here.
var ofVault = map[string]string{
	"disable_mlock": "It is a setting of Vault: remove it.",
	"tls_disable":   "It is a setting of Vault: remove it. A listener without a certificate speaks plain HTTP, on loopback only.",
}

// elsewhere returns where a setting of this name belongs, such as `"path" in block "storage"`; "" if there is no such setting.
func elsewhere(word string) string {
	for _, s := range Settings {
		block, attr := SplitKey(s.Key)

		switch source, ok := strings.CutPrefix(block, "seal."); {
		// The block of a source of the seal key is written with a label, and not nested.
		case ok && attr == word:
			return fmt.Sprintf("%q in block seal %q", attr, source)

		// The word may also be the whole key with underscores, such as storage_path.
		case block != "" && (attr == word || strings.ReplaceAll(s.Key, ".", "_") == word):
			at := fmt.Sprintf("%q", attr)
			for path := block; path != ""; {
				var name string
				path, name = SplitKey(path)
				at += fmt.Sprintf(" in block %q", name)
			}
			return at

		case block == "" && s.Key == word:
			return fmt.Sprintf("%q outside of any block", word)
		}
	}
	return ""
}

// SplitKey splits the key of a setting, or of a block, into the key of the enclosing block and the name in it. block is "" at the top
// level.
func SplitKey(key string) (block, name string) {
	at := strings.LastIndexByte(key, '.')
	return key[:max(at, 0)], key[at+1:]
}

// blockIn returns the name of the block directly inside outer that is block or contains it; "" if there is none. For the file itself,
// outer is "".
func blockIn(outer, block string) string {
	if outer != "" {
		var within bool
		if block, within = strings.CutPrefix(block, outer+"."); !within {
			return ""
		}
	}
	name, _, _ := strings.Cut(block, ".")
	return name
}

// schemaOf returns the attributes and blocks that a block may have. The block "" is the file itself.
func schemaOf(block string) *hcl.BodySchema {
	schema := new(hcl.BodySchema)
	var blocks []string
	for _, s := range Settings {
		in, attr := SplitKey(s.Key)
		if in == block {
			schema.Attributes = append(schema.Attributes, hcl.AttributeSchema{Name: attr})
			continue
		}

		// The sources of the seal key are not blocks inside seal: keyOf selects them by its label.
		if name := blockIn(block, in); name != "" && block != "seal" && !slices.Contains(blocks, name) {
			blocks = append(blocks, name)
			head := hcl.BlockHeaderSchema{Type: name}
			if block == "" && blockLabels[name] != "" {
				head.LabelNames = []string{"type"}
			}
			schema.Blocks = append(schema.Blocks, head)
		}
	}
	return schema
}

// decode sets the values of a body; block is the key of its block, "" for the file itself.
func (l *Loader) decode(body hcl.Body, block string) {
	content, diags := body.Content(schemaOf(block))
	l.report(diags)

	// The settings are visited in the order of the table, so that the faults of their values have the same order in each run.
	for _, s := range Settings {
		name, attr := SplitKey(s.Key)
		given := content.Attributes[attr]
		if name != block || given == nil {
			continue
		}

		// Without a context, an expression can use no variables and no functions. null is the same as leaving the setting out.
		value, diags := given.Expr.Value(nil)
		if !diags.HasErrors() && value.IsNull() {
			continue
		}

		l.origins[s.Key] = origin{at: given.Expr.Range()}
		l.report(diags)
		if diags.HasErrors() {
			l.faulty[s.Key] = true
			continue
		}
		if err := setFromValue(&l.Config, s.Key, value); err != nil {
			l.fault(s.Key, err.Error())
		}
	}

	// A block that is repeated or has an unknown label is decoded all the same, so that its other faults are reported too.
	seen := make(map[string]bool)
	for _, b := range content.Blocks {
		key, known := l.keyOf(block, b)
		if known && seen[key] {
			l.faults = append(l.faults, l.located(b.DefRange, fmt.Sprintf("a second block %q: put its settings into the first", b.Type)))
		}
		seen[key] = true
		l.decode(b.Body, key)
	}
}

// keyOf returns the key of a block inside outer, and whether its label is known. A source of the seal key has its label in its key.
func (l *Loader) keyOf(outer string, b *hcl.Block) (key string, known bool) {
	key = strings.TrimPrefix(outer+"."+b.Type, ".")
	want := blockLabels[key]
	if want == "" || b.Labels[0] == want {
		return key, true
	}

	advice := fmt.Sprintf("the only type is %q", want)
	if key == "seal" {
		if _, isSource := sourceSettings[b.Labels[0]]; isSource {
			l.sources = append(l.sources, b.Labels[0])
			return key + "." + b.Labels[0], true
		}
		advice = `use "static" for a key file, "awskms", "transit", "age", or "command" for any other store of keys`
	}
	l.faults = append(l.faults, l.located(b.LabelRanges[0], fmt.Sprintf("%s %q is unknown: %s", b.Type, b.Labels[0], advice)))
	return key, false
}

// set sets a key from the text of a variable or flag.
func (l *Loader) set(key, text, from string) {
	l.origins[key] = origin{name: from}

	// A fault in the value of an earlier source has been recorded already, and must not hide one in this value.
	delete(l.faulty, key)
	if err := setFromText(&l.Config, key, text); err != nil {
		l.fault(key, err.Error())
	}
}

// Find returns the setting with a key, and whether there is one.
func Find(key string) (Setting, bool) {
	for _, s := range Settings {
		if s.Key == key {
			return s, true
		}
	}
	return Setting{}, false
}
