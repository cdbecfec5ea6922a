package operatorcmd

import "io"

// counted counts the bytes that pass through it.
type counted struct {
	reader io.Reader
	writer io.Writer
	bytes  int64
	moved  func(bytes int64) // is called with the sum so far
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.reader.Read(b)
	c.count(n)
	return n, err
}

func (c *counted) Write(b []byte) (int, error) {
	n, err := c.writer.Write(b)
	c.count(n)
	return n, err
}

func (c *counted) count(n int) {
	c.bytes += int64(n)
	c.moved(c.bytes)
}
