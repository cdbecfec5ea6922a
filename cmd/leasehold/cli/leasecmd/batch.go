package leasecmd

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
)

func leaseBatchCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	size := 1000
	cmd := &cobra.Command{
		Use:   "batch",
		Short: "Issue, renew, look up and revoke many leases, given as lines of JSON",
		Long: `Reads requests from standard input, one JSON object per line, and prints one result per line in the
same order. Requests are independent: one that is refused does not stop the others. The exit code is
2 if any was refused.

"operation" is issue, renew, lookup or revoke. The other fields are those of the single calls:
"path" and the parameters of the engine for issue, "lease_id" for the others, "increment" for renew,
"sync" for revoke.`,
		Example: `  leasehold lease batch < requests.jsonl
  echo '{"operation": "issue", "path": "jobs/nightly", "ttl": "10m"}' | leasehold lease batch`,
	}

	cmd.Flags().IntVar(&size, "size", size, "how many requests are sent together")

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		if size < 1 || size > client.MaxBatch {
			return kit.Usagef("-size is %d: it must be from 1 to %d.", size, client.MaxBatch)
		}
		return sendBatches(cmd, c, out, in, size)
	})
	return cmd
}

// maxLine limits the length of a line, in bytes, to what a single request may have.
const maxLine = 1 << 20

// sendBatches reads requests from standard input, sends them in batches of size, and prints the results of each batch before it reads on.
// If sending a batch fails, the results that it has got until then are still printed, since their leases exist.
func sendBatches(cmd *cobra.Command, c *client.Client, out *kit.Output, in *kit.Input, size int) error {
	lines := bufio.NewScanner(charset.NewReader(in.Stdin))
	lines.Split(scanLines)
	lines.Buffer(nil, maxLine)

	total, refused := 0, 0
	for more := true; more; {
		var part batchPart
		for len(part.results) < size && more {
			more = lines.Scan()
			if more {
				part.add(strings.TrimSpace(strings.TrimPrefix(lines.Text(), charset.Mark)))
			}
		}

		failure := part.send(cmd, c)
		n, err := part.print(out.Stdout)
		if err != nil {
			return err
		}
		total, refused = total+len(part.results), refused+n
		if failure != nil {
			return kit.Failed(failure, "sending a batch after %d lines were processed", total)
		}
	}

	// An error of the input is reported only now, after the lines before it have been carried out.
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return kit.Local(fmt.Errorf("line %d is longer than %d bytes", total+1, maxLine), "reading standard input", "one request per line.")
	} else if err != nil {
		return kit.Local(err, "reading standard input", "")
	}

	if refused > 0 {
		fmt.Fprintf(out.Stderr, "%d of %d requests were refused.\n", refused, total)
		return kit.ExitCode(kit.ExitServer)
	}
	return nil
}

// scanLines splits like bufio.ScanLines, except that a carriage return also ends a line. CR LF thus yields an extra empty line, which add
// skips.
func scanLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	if i := bytes.IndexAny(data, "\r\n"); i >= 0 {
		return i + 1, data[:i], nil
	}
	return bufio.ScanLines(data, atEOF)
}

// batchPart holds the requests that are sent together, and their results. A line that cannot be parsed gets its result at once, and is not
// sent.
type batchPart struct {
	results   []client.BatchResult // one for each line that is not empty, in the order of the input
	items     []client.BatchItem   // the requests to send
	positions []int                // for each item, the index of its result in results
}

// add parses a line, and reserves the place of its result. It skips an empty line.
func (p *batchPart) add(line string) {
	if line == "" {
		return
	}

	// The JSON decoder would silently replace bytes that are not UTF-8, as the reader has done with broken UTF-16, so the line is
	// checked first.
	var item client.BatchItem
	if _, err := charset.Decode([]byte(line)); err != nil {
		p.refuse("the request " + err.Error())
		return
	}
	if strings.Contains(line, "\ufffd") {
		p.refuse(`the request has U+FFFD, which stands for a broken character: save it as UTF-8, or write \ufffd if you mean it`)
		return
	}
	if err := json.Unmarshal([]byte(line), &item); err != nil {
		p.refuse("not a JSON object: " + err.Error())
		return
	}

	p.items, p.positions = append(p.items, item), append(p.positions, len(p.results))
	p.results = append(p.results, client.BatchResult{})
}

// refuse adds the result of a line that cannot be sent, in the form of a refusal by the server.
func (p *batchPart) refuse(reason string) {
	p.results = append(p.results, client.BatchResult{Status: http.StatusBadRequest, Errors: []string{reason}})
}

// send sends the items, and puts each result in its place. After a failure, it drops the places from the first item without a result on.
func (p *batchPart) send(cmd *cobra.Command, c *client.Client) error {
	if len(p.items) == 0 {
		return nil
	}

	results, err := c.Batch(cmd.Context(), p.items)
	for i, r := range results {
		p.results[p.positions[i]] = r
	}

	if len(results) < len(p.items) {
		p.results = p.results[:p.positions[len(results)]]
	}
	return err
}

// print writes the results and returns how many were refused.
func (p *batchPart) print(to io.Writer) (refused int, err error) {
	out := bufio.NewWriter(to)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)

	for i := range p.results {
		if p.results[i].Err() != nil {
			refused++
		}
		if err := lines.Encode(&p.results[i]); err != nil {
			return refused, kit.Local(err, "printing a result", "")
		}
	}
	return refused, out.Flush()
}
