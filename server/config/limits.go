package config

import (
	"bytes"
	"fmt"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// These limit a configuration file. The parsers recurse for each bracket and operator, and have no limit of their own.
const (
	maxConfigFile = 1 << 20 // bytes
	maxBrackets   = 2000    // opening brackets of all kinds, nested or not
	maxTokens     = 50_000  // tokens of HCL's lexer
)

// checkSize refuses a text that could exhaust the parser's memory.
func checkSize(src []byte) error {
	if bytes.Count(src, []byte("["))+bytes.Count(src, []byte("{"))+bytes.Count(src, []byte("(")) > maxBrackets {
		return fmt.Errorf("is nested too deeply, or is no configuration: it has more than %d opening brackets", maxBrackets)
	}

	// The lexer's errors are left for the parser to report.
	if tokens, _ := hclsyntax.LexConfig(src, "", hcl.InitialPos); len(tokens) > maxTokens {
		return fmt.Errorf("is too long for a configuration: it has more than %d words and symbols", maxTokens)
	}
	return nil
}
