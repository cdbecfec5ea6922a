package redis

// EachCommand calls fn for each command of the catalog.
func EachCommand(fn func(name string, arity int, categories string)) {
	for _, c := range catalog {
		fn(c.name, c.arity, c.categories)
	}
}
