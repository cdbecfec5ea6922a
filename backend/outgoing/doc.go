// Package outgoing is shared by engines that call services which an operator has configured. It defines the addresses that are
// never called, whatever a name server answers (T16, calls to internal addresses), and a client that enforces this.
//
// The only state is the connections of a Client.
package outgoing
