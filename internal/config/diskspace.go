package config

// leastFreeSpace is what a node needs to leave the state of a full disk. A warning below it would come too late.
const leastFreeSpace = 16 << 20

// MinFreeSpace returns the free bytes below which a disk counts as low; 0 if that depends on the size of the disk.
func (c *Config) MinFreeSpace() uint64 {
	bytes, _ := parseSize(c.Storage.MinFreeSpace, leastFreeSpace) // Validate has checked it
	return bytes
}

func (c *checker) freeSpace() {
	if _, err := parseSize(c.Storage.MinFreeSpace, leastFreeSpace); err != nil {
		c.fault("storage.min_free_space", "%q %s", c.Storage.MinFreeSpace, err)
	}
}
