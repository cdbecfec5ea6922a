// Package jsoncodec has the API's rules for the JSON of requests and responses. Package jsontext does the reading and the quoting.
//
// DecodeObject refuses JSON that parsers interpret differently, such as duplicate names, and objects that are larger than any real request.
// Its errors contain positions and names, but no values. The functions named Append write to an existing buffer.
package jsoncodec
