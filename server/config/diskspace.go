package config

// leastFreeSpace is the lowest value of storage.min_free_space. A node whose disk was full needs this many free bytes to recover, so a
// warning below that would come too late.
const leastFreeSpace = 16 << 20

// MinFreeSpace returns the free bytes below which a disk counts as low; 0 if that depends on the size of the disk.
func (c *Config) MinFreeSpace() uint64 {
	// Validate has refused a size that cannot be parsed.
	bytes, _ := parseSize(c.Storage.MinFreeSpace, leastFreeSpace)
	return bytes
}

func (c *checker) freeSpace() {
	if _, err := parseSize(c.Storage.MinFreeSpace, leastFreeSpace); err != nil {
		c.fault("storage.min_free_space", "%q %s", c.Storage.MinFreeSpace, err)
	}
}
