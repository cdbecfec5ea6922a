// Package packaging tests what is shipped with the program. It installs, uses and purges the Debian package of a release, and
// runs the examples for load balancers in front of three real nodes with TLS, through planned work and the loss of a node.
package packaging
