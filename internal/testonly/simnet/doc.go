// Package simnet is a TCP network in memory, for tests. Everything in it waits on channels and timers, so it works inside a
// testing/synctest bubble, where time is virtual. It opens no socket and asks no name server.
//
//	network := simnet.New(1)
//	listener, err := network.Host("server").Listen("api.test:8200")
//	go http.Serve(listener, handler)
//	client := http.Client{Transport: &http.Transport{DialContext: network.Host("client").DialContext}}
//	network.Cut("client", "server")
//
// Every host has an IP address in 10.0.0.0/8, to which its name resolves. It may also listen on a name that is not known yet, which then
// resolves to that address too, and on any other IP address. All addresses are visible to all hosts, also those of loopback, as if the
// hosts were processes on one machine. Listeners and connections have addresses of type *net.TCPAddr, and errors of type *net.OpError.
//
// As with TCP, a connection is an ordered stream: a lost message arrives late and delays those behind it, and what was sent into a
// cut link arrives when the link is restored. Messages on different connections may overtake each other. Unlike with TCP, a write
// never blocks, so it is safe to hold a mutex during one. ListenPacket adds datagrams.
//
// A network must be created in the bubble that uses it. Without SetLatency or a fault, nothing takes any time.
package simnet
