package webhook

// LimitInventory lowers the maximum number of names in an inventory.
func (b *Backend) LimitInventory(names int) { b.maxNames = names }
