// Package field reads the parameters of a request as Vault does: it accepts many forms, but checks the values strictly. A
// duration may be 600, "600", "30m" or "1d", a bool may be "1", a list may be "a,b". The error for an invalid value names the
// field and the reason.
//
// # Tables
//
// A Table defines the fields that an operation on a path accepts: for each its name, aliases, kind and a line of help. Engines read their
// parameters through a table:
//
//	var roleFields = field.NewTable(
//		field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the role."},
//		field.Field{Name: "default_ttl", Aliases: []string{"ttl"}, Kind: field.Duration, Help: "How long a login lives."},
//		field.Field{Name: "policies", Kind: field.Set, Normal: strings.ToLower, Help: "What it may do."},
//	)
//
//	in := roleFields.Read(req.Params)
//	ttl := in.Duration("default_ttl") // whichever name it was sent by
//	if len(in.Strings("policies")) > 32 {
//		in.Failf("policies: at most 32 are kept: drop some")
//	}
//	if err := in.Err(); err != nil {
//		return nil, err // *lease.Error, code Invalid
//	}
//
// A Reader keeps the first error. It panics if the code reads a field that the table does not have, or as another type than that of its
// kind. So a table has every field that is read through it, and other code can rely on that. Policies judge a parameter by the value
// that would be stored for it (Table.Names, Table.Value). Fields and Find are for code that describes fields or looks for a misspelt one.
// An engine's schemas in the OpenAPI document come from its tables, including those of responses: see the last part of Field. Its
// backend.RouteTable assigns the tables to paths; the tables of the API's own routes are in package httpapi.
//
// The server refuses a write with a parameter that its table does not have, before the handler runs: see Table.Unknown. Names that may be
// ignored are declared with Table.Harmless.
//
// A write that changes only the fields that were sent has one call of Update for each:
//
//	field.Update(in, "default_ttl", &role.DefaultTTL)
//
// An engine works with the normal form of a text, and shows the text as it was written: see Written.
//
// The Parse functions convert single values without a table, such as headers and settings. ParseObject reads JSON from
// untrusted clients and services. The package reads no clock and does no I/O.
package field
